// Values as JSON; README.md has the table. Spec: Sparkplug 3.0, chapter 6.
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <iterator>
#include <utility>

#include <sparkplug_b.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/base64.h"
#include "proto/base/json_string.h"
#include "proto/sparkplug/decoding.h"
#include "proto/sparkplug/metric_values.h"
#include "proto/sparkplug/payload.h"

namespace quorate::sparkplug {
namespace {

// How the bits of an integer field, or of an array's element, are read.
enum class Encoding : uint8_t { Other, Signed, Unsigned, Real, Bits, Strings };

struct DataType {
    std::string_view name{};
    Encoding encoding = Encoding::Other;
    std::size_t width = 0;  // bytes
};

constexpr uint32_t kFirstArrayType = 22;
constexpr std::array<DataType, 35> kDataTypes{{
    {},
    {"Int8", Encoding::Signed, 1},
    {"Int16", Encoding::Signed, 2},
    {"Int32", Encoding::Signed, 4},
    {"Int64", Encoding::Signed, 8},
    {"UInt8"},
    {"UInt16"},
    {"UInt32"},
    {"UInt64"},
    {"Float"},
    {"Double"},
    {"Boolean"},
    {"String"},
    {"DateTime", Encoding::Signed, 8},
    {"Text"},
    {"UUID"},
    {"DataSet"},
    {"Bytes"},
    {"File"},
    {"Template"},
    {"PropertySet"},
    {"PropertySetList"},
    {"Int8Array", Encoding::Signed, 1},
    {"Int16Array", Encoding::Signed, 2},
    {"Int32Array", Encoding::Signed, 4},
    {"Int64Array", Encoding::Signed, 8},
    {"UInt8Array", Encoding::Unsigned, 1},
    {"UInt16Array", Encoding::Unsigned, 2},
    {"UInt32Array", Encoding::Unsigned, 4},
    {"UInt64Array", Encoding::Unsigned, 8},
    {"FloatArray", Encoding::Real, 4},
    {"DoubleArray", Encoding::Real, 8},
    {"BooleanArray", Encoding::Bits},
    {"StringArray", Encoding::Strings},
    {"DateTimeArray", Encoding::Signed, 8},
}};

const DataType& data_type(uint32_t number) {
    return kDataTypes[number < kDataTypes.size() ? number : 0];
}

// A negative number comes in its own width, or extended to that of the field.
bool may_be_negative(uint64_t bits, std::size_t field_width, uint32_t datatype) {
    if (!data_type(datatype).name.empty()) return false;
    const auto width = static_cast<std::size_t>(std::bit_width(bits));
    return width == 8 * field_width || (field_width == 4 && (width == 8 || width == 16));
}

uint64_t little_endian(std::string_view bytes) {
    uint64_t out = 0;
    for (std::size_t at = 0; at < bytes.size(); ++at)
        out |= uint64_t{static_cast<unsigned char>(bytes[at])} << (8 * at);
    return out;
}

bool is_plain(std::string_view text) {
    return std::ranges::all_of(
        text, [](unsigned char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; });
}

std::string as_utf8(std::string_view text) {
    if (is_plain(text)) return std::string(text);
    return nlohmann::json::parse(json_string(text)).get<std::string>();
}

// Writes JSON without building a tree. What comes after the limit is dropped.
class JsonWriter {
  public:
    void open(char bracket) {
        token({&bracket, 1});
        comma_ = false;
    }
    void close(char bracket) {
        append({&bracket, 1});
        comma_ = true;
    }
    JsonWriter& key(std::string_view name) {
        text(name);
        append(":");
        comma_ = false;
        return *this;
    }
    void null() { token("null"); }
    void boolean(bool value) { token(value ? "true" : "false"); }
    void number(uint64_t value) { token(fmt::to_string(value)); }
    // Some clients send a negative number in its own width, others extended to that of the field.
    void signed_number(uint64_t bits, std::size_t width) {
        const std::size_t unused = 64 - 8 * width;
        token(fmt::to_string(static_cast<int64_t>(bits << unused) >> unused));
    }
    template <typename Real>
    void real(Real value) {
        if (std::isnan(value)) return text("NaN");
        if (std::isinf(value)) return text(value < 0 ? "-Infinity" : "Infinity");
        token(fmt::to_string(value));
    }
    void text(std::string_view value) {
        if (!is_plain(value)) return token(json_string(value));
        token("\"");
        append(value);
        append("\"");
    }
    void base64(std::string_view bytes) { text(encode_base64(bytes, Base64::Padded)); }

    [[nodiscard]] bool full() const { return written_ > kDecodedBytesMax; }
    // The limit counts all that was ever taken.
    [[nodiscard]] Result<std::string> take() {
        comma_ = false;
        if (!full()) return std::exchange(out_, {});
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("the decoded Sparkplug payload exceeds the limit of {} MiB",
                                 kDecodedBytesMax >> 20U)};
    }

  private:
    void token(std::string_view bytes) {
        if (std::exchange(comma_, true)) append(",");
        append(bytes);
    }
    void append(std::string_view bytes) {
        written_ += bytes.size();
        if (!full()) out_.append(bytes);
    }

    std::string out_;
    std::size_t written_ = 0;
    bool comma_ = false;
};

bool has_value(const Metric& metric) {
    return metric.is_null() || metric.value_case() != Metric::VALUE_NOT_SET;
}

// The parser's depth limit bounds the recursion.
class PayloadWriter {
  public:
    PayloadWriter(JsonWriter& out, const BirthMetrics* birth) : out_(out), birth_(birth) {}

    void write(const Payload& payload) {
        out_.open('{');
        if (payload.has_timestamp()) out_.key("timestamp").number(payload.timestamp());
        if (payload.has_seq()) out_.key("seq").number(payload.seq());
        if (payload.has_uuid()) out_.key("uuid").text(payload.uuid());
        if (payload.has_body()) out_.key("body").base64(payload.body());
        write_metrics(payload, nullptr);
        out_.close('}');
    }

    void write_properties(const Metric& metric) { write(metric.properties()); }

    void write_value(const Metric& metric, const ResolvedMetric& resolved) {
        if (metric.is_null()) return out_.null();
        if (metric.has_dataset_value()) return write(metric.dataset_value());
        if (metric.has_template_value()) return write(metric.template_value(), resolved);
        if (!metric.has_bytes_value()) return write_scalar(metric, resolved.datatype);
        if (!write_array(metric.bytes_value(), resolved.datatype))
            out_.base64(metric.bytes_value());
    }

  private:
    template <typename Holder>
    void write_metrics(const Holder& holder, const ResolvedMetric* parent) {
        out_.key("metrics").open('[');
        for (const Metric& metric : holder.metrics()) {
            if (out_.full()) break;
            write(metric, resolve(metric, parent, birth_));
        }
        out_.close(']');
    }

    void write(const Metric& metric, const ResolvedMetric& resolved) {
        out_.open('{');
        if (!resolved.name.empty()) out_.key("name").text(resolved.name);
        if (metric.has_alias()) out_.key("alias").number(metric.alias());
        if (metric.has_timestamp()) out_.key("timestamp").number(metric.timestamp());
        write_type(resolved.datatype);
        if (metric.is_historical()) out_.key("is_historical").boolean(true);
        if (metric.is_transient()) out_.key("is_transient").boolean(true);
        if (metric.has_metadata()) write(metric.metadata());
        if (metric.has_properties()) {
            out_.key("properties");
            write(metric.properties());
        }
        if (has_value(metric)) {
            out_.key("value");
            write_value(metric, resolved);
        }
        out_.close('}');
    }

    void write_type(uint32_t datatype) {
        const std::string_view name = data_type(datatype).name;
        if (!name.empty()) out_.key("datatype").text(name);
    }

    // The field that is set decides, since clients differ: UInt32 comes in either integer field.
    template <typename Holder>
    void write_scalar(const Holder& holder, uint32_t datatype) {
        if (holder.has_int_value()) return write_integer(holder.int_value(), 4, datatype);
        if (holder.has_long_value()) return write_integer(holder.long_value(), 8, datatype);
        if (holder.has_float_value()) return out_.real(holder.float_value());
        if (holder.has_double_value()) return out_.real(holder.double_value());
        if (holder.has_boolean_value()) return out_.boolean(holder.boolean_value());
        if (holder.has_string_value()) return out_.text(holder.string_value());
        if (holder.has_extension_value()) return out_.base64(holder.extension_value());
        out_.null();
    }

    void write_integer(uint64_t bits, std::size_t field_width, uint32_t datatype) {
        if (may_be_negative(bits, field_width, datatype))
            return out_.text(fmt::format("untyped:{}", bits));
        const DataType& type = data_type(datatype);
        if (type.encoding != Encoding::Signed) return out_.number(bits);
        out_.signed_number(bits, std::min(type.width, field_width));
    }

    // False, with nothing written: the bytes are no array of that type.
    bool write_array(std::string_view bytes, uint32_t datatype) {
        const DataType& type = data_type(datatype);
        if (datatype < kFirstArrayType || type.name.empty()) return false;
        if (type.encoding == Encoding::Bits) return write_booleans(bytes);
        if (type.encoding == Encoding::Strings) return write_strings(bytes);
        if (bytes.size() % type.width != 0) return false;
        out_.open('[');
        for (; !bytes.empty(); bytes.remove_prefix(type.width)) {
            const uint64_t bits = little_endian(bytes.substr(0, type.width));
            if (type.encoding == Encoding::Signed) {
                out_.signed_number(bits, type.width);
            } else if (type.encoding == Encoding::Unsigned) {
                out_.number(bits);
            } else if (type.width == sizeof(float)) {
                out_.real(std::bit_cast<float>(static_cast<uint32_t>(bits)));
            } else {
                out_.real(std::bit_cast<double>(bits));
            }
        }
        out_.close(']');
        return true;
    }

    // A count of four bytes, then the values from the highest bit of each byte down.
    bool write_booleans(std::string_view bytes) {
        if (bytes.size() < 4) return false;
        const uint64_t count = little_endian(bytes.substr(0, 4));
        bytes.remove_prefix(4);
        if (count > 8 * bytes.size()) return false;
        out_.open('[');
        for (std::size_t at = 0; at < count && !out_.full(); ++at)
            out_.boolean((static_cast<unsigned char>(bytes[at / 8]) & (0x80U >> (at % 8))) != 0);
        out_.close(']');
        return true;
    }

    bool write_strings(std::string_view bytes) {
        out_.open('[');
        while (!bytes.empty()) {
            const std::string_view text = bytes.substr(0, bytes.find('\0'));
            out_.text(text);
            bytes.remove_prefix(std::min(bytes.size(), text.size() + 1));
        }
        out_.close(']');
        return true;
    }

    void write(const DataSet& set) {
        out_.open('{');
        out_.key("columns").open('[');
        for (const std::string& column : set.columns())
            out_.text(column);
        out_.close(']');
        out_.key("types").open('[');
        for (const uint32_t type : set.types())
            out_.text(data_type(type).name.empty() ? "Unknown" : data_type(type).name);
        out_.close(']');
        out_.key("rows").open('[');
        for (const DataSetRow& row : set.rows()) {
            out_.open('[');
            for (int at = 0; at < row.elements_size(); ++at)
                write_scalar(row.elements(at), at < set.types_size() ? set.types(at) : 0);
            out_.close(']');
        }
        out_.close(']');
        out_.close('}');
    }

    void write(const Template& value, const ResolvedMetric& resolved) {
        out_.open('{');
        if (value.has_version()) out_.key("version").text(value.version());
        if (value.has_template_ref()) out_.key("template_ref").text(value.template_ref());
        if (value.has_is_definition()) out_.key("is_definition").boolean(value.is_definition());
        if (!value.parameters().empty()) {
            out_.key("parameters").open('[');
            for (const TemplateParameter& parameter : value.parameters()) {
                out_.open('{');
                if (parameter.has_name()) out_.key("name").text(parameter.name());
                write_type(parameter.type());
                if (parameter.value_case() != TemplateParameter::VALUE_NOT_SET) {
                    out_.key("value");
                    write_scalar(parameter, parameter.type());
                }
                out_.close('}');
            }
            out_.close(']');
        }
        write_metrics(value, &resolved);
        out_.close('}');
    }

    void write(const PropertySet& set) {
        out_.open('{');
        for (int at = 0; at < std::min(set.keys_size(), set.values_size()); ++at) {
            const PropertyValue& property = set.values(at);
            out_.key(set.keys(at)).open('{');
            write_type(property.type());
            out_.key("value");
            write(property);
            out_.close('}');
        }
        out_.close('}');
    }

    void write(const PropertyValue& property) {
        if (property.is_null()) return out_.null();
        if (property.has_propertyset_value()) return write(property.propertyset_value());
        if (!property.has_propertysets_value()) return write_scalar(property, property.type());
        out_.open('[');
        for (const PropertySet& set : property.propertysets_value().propertyset())
            write(set);
        out_.close(']');
    }

    void write(const MetaData& data) {
        out_.key("metadata").open('{');
        if (data.has_is_multi_part()) out_.key("is_multi_part").boolean(data.is_multi_part());
        if (data.has_content_type()) out_.key("content_type").text(data.content_type());
        if (data.has_size()) out_.key("size").number(data.size());
        if (data.has_seq()) out_.key("seq").number(data.seq());
        if (data.has_file_name()) out_.key("file_name").text(data.file_name());
        if (data.has_file_type()) out_.key("file_type").text(data.file_type());
        if (data.has_md5()) out_.key("md5").text(data.md5());
        if (data.has_description()) out_.key("description").text(data.description());
        out_.close('}');
    }

    JsonWriter& out_;
    const BirthMetrics* birth_;
};

}  // namespace

bool sign_in_doubt(const Metric& metric, uint32_t datatype) {
    if (metric.has_int_value()) return may_be_negative(metric.int_value(), 4, datatype);
    return metric.has_long_value() && may_be_negative(metric.long_value(), 8, datatype);
}

Result<std::string> json_of(const Payload& payload, const BirthMetrics* birth) {
    JsonWriter json;
    PayloadWriter(json, birth).write(payload);
    return json.take();
}

Result<std::string> to_json(std::string_view payload, const BirthMetrics* birth) {
    Payload message;
    if (Status parsed = parse_payload(payload, message); !parsed.ok()) return parsed.error();
    return json_of(message, birth);
}

Result<MetricValues> metric_values(std::string_view payload, const BirthMetrics* birth,
                                   std::size_t count_max) {
    Payload message;
    if (Status parsed = parse_payload(payload, message); !parsed.ok()) return parsed.error();
    MetricValues out;
    JsonWriter json;
    for (const Metric& metric : message.metrics()) {
        if (out.first.size() == count_max) break;
        const ResolvedMetric resolved = resolve(metric, nullptr, birth);
        if (has_value(metric)) PayloadWriter(json, birth).write_value(metric, resolved);
        auto value = json.take();
        if (metric.has_properties()) PayloadWriter(json, birth).write_properties(metric);
        auto properties = json.take();
        if (!properties.ok()) return properties.error();  // also if the value was too large
        MetricValue& added = out.first.emplace_back();
        added.name = as_utf8(resolved.name);
        if (metric.has_alias()) added.alias = metric.alias();
        added.datatype = data_type(resolved.datatype).name;
        added.value = std::move(*value);
        added.properties = std::move(*properties);
        added.timestamp = metric.has_timestamp() ? metric.timestamp() : message.timestamp();
        added.historical = metric.is_historical();
    }
    out.omitted = static_cast<std::size_t>(message.metrics_size()) - out.first.size();
    return out;
}

}  // namespace quorate::sparkplug
