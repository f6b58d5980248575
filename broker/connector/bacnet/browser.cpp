#include "broker/connector/bacnet/browser.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/bacnet/client.h"
#include "broker/connector/bacnet/udp_link.h"

namespace quorate::broker::connector::bacnet {
namespace {

constexpr uint32_t kObjectsPerRound = 24;
// The answer is likely to fit 480 bytes.
constexpr std::size_t kReferencesPerRequest = 24;

using Calls = std::map<std::size_t, Call>;  // by device
using Replies = std::map<std::size_t, Reply>;

// Sends calls and waits for their replies.
class Exchange {
  public:
    Exchange(const Site& site, const Interrupt& interrupt, Listing& listing)
        : tries_(site.retries == 0 ? 1 : 2),
          interrupt_(interrupt),
          listing_(listing),
          link_(site, interrupt, UdpLink::User::Guest),
          client_(site, link_) {}

    [[nodiscard]] bool going_on() {
        return !interrupt_.requested() && listing_.has_time(gateway::system_now().steady);
    }
    // Side by side. Every call gets a reply.
    [[nodiscard]] Replies ask_all(Calls calls);
    [[nodiscard]] Reply ask(std::size_t device, Call call) {
        return std::move(ask_all({{device, std::move(call)}})[device]);
    }

  private:
    const uint32_t tries_;
    const Interrupt& interrupt_;
    Listing& listing_;
    UdpLink link_;
    Client client_;
};

Replies Exchange::ask_all(Calls calls) {
    Replies replies;
    std::map<std::size_t, uint32_t> tries;
    const auto settle = [&](Completion done) {
        const bool lost = !done.reply.answered() || done.reply.kind == Reply::Kind::Malformed;
        if (!lost || calls[done.device].hasty || ++tries[done.device] == tries_)
            calls.erase(done.device);
        replies[done.device] = std::move(done.reply);
    };
    while (!calls.empty() && going_on()) {
        Milliseconds now = gateway::system_now().steady;
        Milliseconds next = listing_.end_by();
        for (const auto& [device, call] : calls) {
            if (now < client_.turn_at(device) || !client_.start(now, device, call))
                next = std::min(next, client_.turn_at(device));
        }
        const auto datagrams = link_.receive(std::min(next, client_.expires_at()) - now);
        now = gateway::system_now().steady;
        for (const Datagram& datagram : datagrams) {
            if (auto done = client_.on_datagram(now, datagram)) settle(std::move(*done));
        }
        for (Completion& done : client_.expire(now))
            settle(std::move(done));
    }
    for (const auto& [device, call] : calls)
        replies.try_emplace(device, Reply{Reply::Kind::Timeout, "the time ran out"});
    return replies;
}

Call read_call(const Reference& reference, bool identifies = false) {
    return {{Service::ReadProperty, {reference}}, identifies};
}

// Lists the objects of one device.
class ObjectLister {
  public:
    ObjectLister(Exchange& exchange, std::size_t device, ObjectId device_object, std::string name)
        : exchange_(exchange), device_(device), object_(device_object), name_(std::move(name)) {}

    // An error: the list is not whole, for another cause than the listing's limits.
    [[nodiscard]] Status list(uint32_t depth, Listing& listing);

  private:
    [[nodiscard]] bool going_on() { return lost_.empty() && exchange_.going_on(); }
    // Appends one value for each reference.
    void read(std::span<const Reference> references, std::vector<Encoded>& out);
    [[nodiscard]] Encoded read_one(const Reference& reference);
    [[nodiscard]] bool add(const std::vector<ObjectId>& objects, uint32_t depth, Listing& listing);
    [[nodiscard]] BrowseEntry entry_of(ObjectId object,
                                       const std::map<Property, Encoded>& properties) const;

    Exchange& exchange_;
    const std::size_t device_;
    const ObjectId object_;
    const std::string name_;
    bool multiple_ = true;            // it has ReadPropertyMultiple
    std::optional<ObjectId> silent_;  // its other properties are not worth a timeout each
    std::string lost_;                // why the device counts as gone
};

Encoded ObjectLister::read_one(const Reference& reference) {
    if (!going_on() || reference.object == silent_)
        return Error{ErrorCode::Unavailable, "the object does not answer"};
    const Reply reply = exchange_.ask(device_, read_call(reference));
    if (!reply.answered()) {
        silent_ = reference.object;
        lost_ = exchange_.ask(device_, read_call({object_, Property::ObjectIdentifier})).cause;
    }
    return reply.only_value();
}

void ObjectLister::read(std::span<const Reference> references, std::vector<Encoded>& out) {
    if (references.size() <= 1 || !multiple_ || !going_on()) {
        for (const Reference& reference : references)
            out.push_back(read_one(reference));
        return;
    }
    if (references.size() <= kReferencesPerRequest) {
        Call call{{Service::ReadPropertyMultiple, {references.begin(), references.end()}}};
        call.hasty = true;
        const Reply reply = exchange_.ask(device_, std::move(call));
        out.insert(out.end(), reply.values.begin(), reply.values.end());
        if (reply.ok()) return;
    }
    read(references.first(references.size() / 2), out);
    read(references.subspan(references.size() / 2), out);
}

BrowseEntry ObjectLister::entry_of(ObjectId object,
                                   const std::map<Property, Encoded>& properties) const {
    BrowseEntry entry{fmt::format("{}/{}", name_, object_text(object))};
    entry.name = decode_name(properties.at(Property::ObjectName));
    if (entry.name.empty()) entry.name = object_text(object);
    entry.type = type_name(object.type);
    entry.device = name_;
    const Encoded& present = properties.at(Property::PresentValue);
    if (!present.ok() && present.error().code == ErrorCode::NotFound) return entry;
    Sample sample{decode_value({object}, present)};
    if (sample.value.ok() || type_of({object}))
        entry.point_keys.emplace_back("object", object_text(object));
    for (const auto& [property, encoded] : properties) {
        if (property == Property::StatusFlags) apply_status_flags(encoded, sample);
        // Only a commandable object has it.
        if (property == Property::RelinquishDefault) entry.writable = encoded.ok();
        const std::optional<uint32_t> unit = decode_number(encoded, DataType::Enumerated);
        if (property == Property::Units && unit) entry.unit = unit_name(*unit);
    }
    entry.error = sample.value.ok() ? sample.uncertain : sample.value.error().message;
    if (sample.value.ok()) entry.value = gateway::value_text(*sample.value);
    return entry;
}

bool ObjectLister::add(const std::vector<ObjectId>& objects, uint32_t depth, Listing& listing) {
    using enum Property;
    std::vector<Reference> references;
    for (const ObjectId object : objects) {
        references.insert(references.end(), {{object, ObjectName}, {object, PresentValue}});
        const std::optional<DataType> type = type_of({object});
        if (!type) continue;
        references.push_back({object, StatusFlags});
        if (type != DataType::Enumerated) references.push_back({object, Units});
        if (object.type != ObjectType::AnalogInput && object.type != ObjectType::BinaryInput)
            references.push_back({object, RelinquishDefault});
    }
    std::vector<Encoded> values;
    read(references, values);
    if (!going_on()) return false;
    for (std::size_t at = 0; at < references.size();) {
        const ObjectId object = references[at].object;
        std::map<Property, Encoded> properties;
        for (; at < references.size() && references[at].object == object; ++at)
            properties.emplace(references[at].property, values[at]);
        BrowseEntry entry = entry_of(object, properties);
        entry.depth = depth;
        if (!listing.add(std::move(entry))) return false;
    }
    return true;
}

Status ObjectLister::list(uint32_t depth, Listing& listing) {
    const auto failure = [](const std::string& cause) {
        return Error{ErrorCode::Unavailable, "cannot read object-list: " + cause};
    };
    const Reference length{object_, Property::ObjectList, 0};
    const Encoded encoded = read_one(length);
    const std::optional<uint32_t> count = decode_number(encoded, DataType::Unsigned);
    if (!count) return failure(encoded.ok() ? "its length is no number" : encoded.error().message);
    if (!going_on()) return {};
    multiple_ = exchange_.ask(device_, {{Service::ReadPropertyMultiple, {length}}}).ok();
    Status status;
    for (uint64_t index = 1; index <= *count && going_on();) {
        std::vector<Reference> references;
        for (; index <= *count && references.size() < kObjectsPerRound; ++index)
            references.push_back({object_, Property::ObjectList, static_cast<uint32_t>(index)});
        std::vector<Encoded> values;
        read(references, values);
        std::vector<ObjectId> objects;
        for (const Encoded& value : values) {
            if (const auto packed = decode_number(value, DataType::ObjectIdentifier)) {
                if (object_of(*packed).instance != kAnyInstance)
                    objects.push_back(object_of(*packed));
            } else if (going_on()) {
                status = failure(value.ok() ? "an element is no object" : value.error().message);
            }
        }
        if ((objects.empty() && !status.ok()) || !add(objects, depth, listing)) break;
    }
    if (!lost_.empty()) return Error{ErrorCode::Unavailable, lost_};
    return status;
}

// The instance of each device, or why it has none.
std::map<std::size_t, Result<uint32_t>> identify_devices(const Site& site, Exchange& exchange,
                                                         const std::vector<std::size_t>& devices) {
    Calls calls;
    for (const std::size_t device : devices)
        calls[device] = read_call(site.devices[device].identifier(), true);
    Replies replies = exchange.ask_all(std::exchange(calls, {}));
    for (const auto& [device, reply] : replies) {
        const bool open = site.devices[device].instance == kAnyInstance;
        // Devices before protocol revision 4 may not know the wildcard instance.
        if (open && !reply.ok()) calls[device] = {{Service::WhoIs}, true};
        if (!open && reply.lacks_object()) calls[device] = read_call(Device{}.identifier());
    }
    for (auto& [device, reply] : exchange.ask_all(std::move(calls))) {
        if (reply.ok()) replies[device] = std::move(reply);
    }
    std::map<std::size_t, Result<uint32_t>> out;
    for (const auto& [device, reply] : replies) {
        const Device& named = site.devices[device];
        const std::optional<uint32_t> found = decode_instance(reply.only_value());
        if (found && (found == named.instance || named.instance == kAnyInstance)) {
            out.emplace(device, *found);
            continue;
        }
        std::string cause = reply.ok() ? "object-identifier names no device" : reply.cause;
        if (found) cause = fmt::format("the address has device {}, not {}", *found, named.instance);
        out.emplace(device, Error{ErrorCode::Unavailable,
                                  fmt::format("{}: {}", named.address_text(), cause)});
    }
    return out;
}

void list_devices(const Site& site, Exchange& exchange, uint32_t depth, Listing& listing) {
    std::vector<std::size_t> devices(site.devices.size());
    for (std::size_t device = 0; device < devices.size(); ++device)
        devices[device] = device;
    const auto instances = identify_devices(site, exchange, devices);
    Calls calls;
    for (const auto& [device, instance] : instances) {
        if (instance.ok())
            calls[device] = read_call({{ObjectType::Device, *instance}, Property::ObjectName});
    }
    const Replies names = exchange.ask_all(std::move(calls));
    for (const auto& [device, instance] : instances) {
        const std::string& name = site.devices[device].name;
        BrowseEntry entry{name, 1, name, "device"};
        entry.expandable = instance.ok();
        if (instance.ok()) {
            entry.value = std::to_string(*instance);
            const std::string own = decode_name(names.at(device).only_value());
            if (!own.empty()) entry.name = own;
        } else {
            entry.error = instance.error().message;
        }
        if (!listing.add(std::move(entry))) return;
        if (depth == 1) continue;
        const Status listed =
            instance.ok() ? ObjectLister(exchange, device, {ObjectType::Device, *instance}, name)
                                .list(2, listing)
                          : instance.error();
        if (!listed.ok()) listing.cut_short(fmt::format("{}: {}", name, listed.error().message));
    }
}

}  // namespace

Status browse_site(const Site& site, const BrowseContext& context, Listing& listing) {
    Exchange exchange(site, context.interrupt, listing);
    const std::string_view from = context.from;
    if (from.empty()) {
        list_devices(site, exchange, context.depth, listing);
        return {};
    }
    const std::size_t slash = from.find('/');
    const auto named = std::ranges::find(site.devices, from.substr(0, slash), &Device::name);
    if (named == site.devices.end() ||
        (slash != std::string_view::npos && !parse_object(from.substr(slash + 1)))) {
        return Error{ErrorCode::InvalidArgument,
                     "from must name a device of the definition, such as " + site.devices[0].name};
    }
    // An object has no children.
    if (slash != std::string_view::npos) return {};
    const auto device = static_cast<std::size_t>(named - site.devices.begin());
    const Result<uint32_t> instance = identify_devices(site, exchange, {device}).at(device);
    if (!instance.ok()) return instance.error();
    const Status listed =
        ObjectLister(exchange, device, {ObjectType::Device, *instance}, named->name)
            .list(1, listing);
    if (listed.ok() || listing.entries().empty()) return listed;
    listing.cut_short(listed.error().message);
    return {};
}

}  // namespace quorate::broker::connector::bacnet
