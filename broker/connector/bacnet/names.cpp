#include "broker/connector/bacnet/names.h"

#include <algorithm>

#include <fmt/format.h>

#include "proto/base/number.h"

namespace quorate::broker::connector::bacnet {
namespace {

// A table is a list of names. They are numbered from 0, and NUMBER=NAME skips ahead.
constexpr std::string_view kObjectTypes =
    "analog-input analog-output analog-value binary-input binary-output binary-value calendar "
    "command device event-enrollment file group loop multi-state-input multi-state-output "
    "notification-class program schedule averaging multi-state-value trend-log life-safety-point "
    "life-safety-zone accumulator pulse-converter event-log global-group trend-log-multiple "
    "load-control structured-view access-door timer access-credential access-point access-rights "
    "access-user access-zone credential-data-input network-security bitstring-value "
    "characterstring-value date-pattern-value date-value datetime-pattern-value datetime-value "
    "integer-value large-analog-value octetstring-value positive-integer-value time-pattern-value "
    "time-value notification-forwarder alert-enrollment channel lighting-output "
    "binary-lighting-output network-port elevator-group escalator lift staging audit-log "
    "audit-reporter color color-temperature";
constexpr std::string_view kProperties =
    "4=active-text 12=application-software-version 15=change-of-state-count "
    "21=controlled-variable-value cov-increment 25=deadband 28=description 31=device-type "
    "33=elapsed-active-time 36=event-state 40=feedback-value 44=firmware-revision high-limit "
    "inactive-text 56=local-date local-time location low-limit 62=max-apdu-length-accepted "
    "65=max-pres-value 69=min-pres-value model-name 74=number-of-states object-identifier "
    "object-list object-name 79=object-type 81=out-of-service 84=polarity present-value "
    "87=priority-array 103=reliability relinquish-default 106=resolution 108=setpoint "
    "110=state-text status-flags system-status 117=units 120=vendor-identifier vendor-name "
    "139=protocol-revision 155=database-revision 160=mode 164=tracking-value";
constexpr std::string_view kUnits =
    "square-meters square-feet milliamperes amperes ohms volts kilovolts megavolts volt-amperes "
    "kilovolt-amperes megavolt-amperes volt-amperes-reactive kilovolt-amperes-reactive "
    "megavolt-amperes-reactive degrees-phase power-factor joules kilojoules watt-hours "
    "kilowatt-hours btus therms ton-hours joules-per-kilogram-dry-air btus-per-pound-dry-air "
    "cycles-per-hour cycles-per-minute hertz grams-of-water-per-kilogram-dry-air "
    "percent-relative-humidity millimeters meters inches feet watts-per-square-foot "
    "watts-per-square-meter lumens luxes foot-candles kilograms pounds-mass tons "
    "kilograms-per-second kilograms-per-minute kilograms-per-hour pounds-mass-per-minute "
    "pounds-mass-per-hour watts kilowatts megawatts btus-per-hour horsepower tons-refrigeration "
    "pascals kilopascals bars pounds-force-per-square-inch centimeters-of-water inches-of-water "
    "millimeters-of-mercury centimeters-of-mercury inches-of-mercury degrees-celsius "
    "degrees-kelvin degrees-fahrenheit degree-days-celsius degree-days-fahrenheit years months "
    "weeks days hours minutes seconds meters-per-second kilometers-per-hour feet-per-second "
    "feet-per-minute miles-per-hour cubic-feet cubic-meters imperial-gallons liters us-gallons "
    "cubic-feet-per-minute cubic-meters-per-second imperial-gallons-per-minute liters-per-second "
    "liters-per-minute us-gallons-per-minute degrees-angular 95=no-units parts-per-million "
    "parts-per-billion percent percent-per-second per-minute per-second 103=radians "
    "revolutions-per-minute 118=centimeters 120=delta-degrees-fahrenheit delta-degrees-kelvin "
    "kilohms megohms millivolts kilojoules-per-kilogram megajoules 129=kilohertz megahertz "
    "per-hour milliwatts hectopascals millibars cubic-meters-per-hour liters-per-hour";
constexpr std::string_view kErrorClasses =
    "device object property resources security services vt communication";
constexpr std::string_view kErrorCodes =
    "other 2=configuration-in-progress device-busy 7=inconsistent-parameters 9=invalid-data-type "
    "20=no-space-to-write-property 25=operational-problem 27=read-access-denied "
    "29=service-request-denied timeout unknown-object unknown-property 36=unsupported-object-type "
    "value-out-of-range 40=write-access-denied character-set-not-supported invalid-array-index "
    "45=optional-functionality-not-supported 47=datatype-not-supported "
    "50=property-is-not-an-array 67=reject-unrecognized-service 70=unknown-device unknown-route "
    "value-not-initialized 80=parameter-out-of-range 82=busy communication-disabled "
    "85=access-denied";
constexpr std::string_view kRejectReasons =
    "other buffer-overflow inconsistent-parameters invalid-parameter-data-type invalid-tag "
    "missing-required-parameter parameter-out-of-range too-many-arguments undefined-enumeration "
    "unrecognized-service";
constexpr std::string_view kAbortReasons =
    "other buffer-overflow invalid-apdu-in-this-state preempted-by-higher-priority-task "
    "segmentation-not-supported security-error insufficient-security window-size-out-of-range "
    "application-exceeded-reply-time out-of-resources tsm-timeout apdu-too-long";
constexpr std::string_view kRouterRejectReasons =
    "other no-route router-busy unknown-message-type message-too-long";

struct NamedNumber {
    uint32_t number = 0;
    std::string_view name;
};

template <typename Matches>
std::optional<NamedNumber> find_in(std::string_view table, const Matches& matches) {
    for (NamedNumber each; !table.empty(); ++each.number) {
        each.name = table.substr(0, table.find(' '));
        table.remove_prefix(std::min(table.size(), each.name.size() + 1));
        if (const std::size_t equals = each.name.find('='); equals != std::string_view::npos) {
            each.number = parse_number<uint32_t>(each.name.substr(0, equals)).value_or(0);
            each.name.remove_prefix(equals + 1);
        }
        if (matches(each)) return each;
    }
    return std::nullopt;
}

std::string name_in(std::string_view table, uint64_t number) {
    const auto found = find_in(table, [number](NamedNumber each) { return each.number == number; });
    return found ? std::string(found->name) : std::to_string(number);
}

std::optional<uint32_t> number_in(std::string_view table, std::string_view text, uint32_t max) {
    if (const auto found = find_in(table, [text](NamedNumber each) { return each.name == text; }))
        return found->number;
    const std::optional<uint32_t> number = parse_number<uint32_t>(text);
    return number && *number <= max ? number : std::nullopt;
}

}  // namespace

std::optional<ObjectId> parse_object(std::string_view text) {
    const std::size_t colon = text.find(':');
    if (colon == std::string_view::npos) return std::nullopt;
    const auto type = number_in(kObjectTypes, text.substr(0, colon), 1023);
    const auto instance = parse_number<uint32_t>(text.substr(colon + 1));
    if (!type || !instance || *instance >= kAnyInstance) return std::nullopt;
    return ObjectId{static_cast<ObjectType>(*type), *instance};
}

std::optional<Property> parse_property(std::string_view text) {
    const auto number = number_in(kProperties, text, 4'194'303);
    if (!number) return std::nullopt;
    return static_cast<Property>(*number);
}

std::string type_name(ObjectType type) {
    return name_in(kObjectTypes, static_cast<uint16_t>(type));
}

std::string object_text(ObjectId object) {
    return fmt::format("{}:{}", type_name(object.type), object.instance);
}

std::string unit_name(uint64_t unit) {
    return name_in(kUnits, unit);
}

std::string error_text(uint32_t error_class, uint32_t code) {
    return fmt::format("error {} (class {})", name_in(kErrorCodes, code),
                       name_in(kErrorClasses, error_class));
}

std::string reject_name(uint32_t reason) {
    return name_in(kRejectReasons, reason);
}

std::string abort_name(uint32_t reason) {
    return name_in(kAbortReasons, reason);
}

std::string router_reject_name(uint32_t reason) {
    return name_in(kRouterRejectReasons, reason);
}

}  // namespace quorate::broker::connector::bacnet
