// Writes and reads a record by one list of its fields, so that the two directions cannot differ.
//
// A list is a generic lambda that is called with a FieldWriter and a const value, or with a
// FieldReader and a default-constructed one:
//
//     template <>
//     constexpr auto kFields<Example> = [](auto& io, auto& c) {
//         io(c.session, c.name, c.items);  // always there, in this order
//         io.require(c.items.size() <= kMax);
//         io.tail(c.added_later);          // left out while it is empty
//     };
//
// Include this only in codecs, because it is all templates.
//
// Thread: any. Errors: a reader that meets what nobody writes fails its RecordReader, and the value
// is then meaningless. Spec: docs/formats.md.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "proto/base/bytes.h"

namespace quorate::cluster {

namespace field_list {

template <typename Value>
struct Missing {
    static_assert(sizeof(Value) == 0, "this type needs a list of its fields: specialize kFields");
};

template <typename Value, template <typename...> typename Template>
inline constexpr bool kIs = false;
template <typename... Arguments, template <typename...> typename Template>
inline constexpr bool kIs<Template<Arguments...>, Template> = true;

template <typename Value>
concept IsId = requires { typename Value::integer_type; };
template <typename Value>
concept IsPointer = requires { typename Value::element_type; };

// Tells whether a value differs from 0, false, empty or absent.
template <typename Value>
bool is_set(const Value& value) {
    if constexpr (kIs<Value, std::optional> || IsPointer<Value>) {
        return static_cast<bool>(value);
    } else if constexpr (requires { value.empty(); }) {
        return !value.empty();
    } else {
        return value != Value{};
    }
}

// Converts an integer, an enum or an ID to its unsigned integer.
template <typename Value>
auto to_integer(Value value) {
    if constexpr (IsId<Value>) {
        return value.value();
    } else if constexpr (std::is_enum_v<Value>) {
        return std::to_underlying(value);
    } else {
        return value;
    }
}

template <unsigned Width, typename Value>
struct Wide {
    static constexpr unsigned kWidth = Width;
    Value& value;
};

}  // namespace field_list

// The list of a struct or an enum. A type that has none does not compile as a field.
template <typename Value>
inline constexpr auto kFields = field_list::Missing<Value>{};

// The lists of enums: one whose values end at `last`, and one that may have any value.
template <typename Enum>
constexpr auto enum_up_to(Enum last) {
    return [last](auto& io, auto& value) {
        io.number(value);
        io.require(value <= last);
    };
}
inline constexpr auto kOpenEnum = [](auto& io, auto& value) { io.number(value); };

// A number that takes `Width` bits in FieldIo::bits().
template <unsigned Width, typename Value>
field_list::Wide<Width, Value> wide(Value& value) {
    return {value};
}

template <typename Record>
class FieldIo {
  public:
    static constexpr bool kReads = std::same_as<Record, RecordReader>;

    explicit FieldIo(Record& record) : record_(record) {}

    // Fields that are always there. A bool is a byte of 0 or 1, a string or a vector follows its
    // u32 length, and an optional follows a bool. Other types have write() and read(), or a list.
    template <typename... Values>
    void operator()(Values&... values) {
        (field(values), ...);
    }

    // The reader refuses the record unless this holds. The writer does not check.
    void require(bool condition) {
        if constexpr (kReads) {
            if (!condition) record_.fail();
        }
    }
    // The same for a condition that is too dear for the writer to evaluate.
    void require(std::predicate auto condition) {
        if constexpr (kReads) require(!record_.failed() && condition());
    }

    // One word of flags and wide() numbers, lowest bit first. Its other bits must be 0. A flag is a
    // bool, or an optional whose value the list names later: `if (c.will) io(*c.will)`.
    template <typename Word = uint8_t, typename... Parts>
    void bits(Parts&&... parts) {
        static_assert((width_of<std::remove_cvref_t<Parts>>() + ...) <= 8 * sizeof(Word));
        if constexpr (kReads) {
            Word word = 0;
            number(word);
            uint64_t rest = word;
            (take_bits(rest, parts), ...);
            require(rest == 0);
        } else {
            uint64_t all = 0;
            unsigned used = 0;
            ((all |= bits_of(parts) << used, used += width_of<std::remove_cvref_t<Parts>>()), ...);
            const auto word = static_cast<Word>(all);
            number(word);
        }
    }

    // A field that something else has announced, so it must not be 0, empty or absent.
    template <typename Value>
    void present(Value& value) {
        using Plain = std::remove_const_t<Value>;
        if constexpr (field_list::IsPointer<Plain> && kReads) {
            // style-exempt(shared_ptr): the field is one
            auto made = std::make_shared<std::remove_const_t<typename Plain::element_type>>();
            field(*made);
            value = std::move(made);
        } else if constexpr (field_list::IsPointer<Plain>) {
            field(std::as_const(*value));
        } else if constexpr (field_list::kIs<Plain, std::optional>) {
            if constexpr (kReads) value.emplace();
            field(*value);
        } else {
            field(value);
            require(field_list::is_set(value));
        }
    }

    // The last fields of a record, which ends after the last of them that is set. So a record keeps
    // its bytes until it uses a field that was added. Returns whether the first one is there.
    template <typename Value, typename... Later>
    bool tail(Value& value, Later&... later) {
        if constexpr (kReads) {
            if (record_.rest().empty()) return false;
        } else {
            if (!(field_list::is_set(value) || ... || field_list::is_set(later))) return false;
        }
        if constexpr (sizeof...(later) == 0) {
            present(value);
        } else {
            field(value);
            if (!tail(later...)) require(field_list::is_set(value));
        }
        return true;
    }

    // A flag that is this byte if it is true, and no byte otherwise.
    void mark(uint8_t byte, auto& flag) {
        if constexpr (kReads) flag = record_.rest().starts_with(static_cast<char>(byte));
        if (flag) number(byte);
    }
    // A field behind such a byte, if it is set. Returns whether it is there.
    template <typename Value>
    bool marked(uint8_t byte, Value& value) {
        bool there = field_list::is_set(value);
        mark(byte, there);
        if (there) present(value);
        return there;
    }

    // Bytes that are written as zeros and read as anything.
    void unused(std::size_t size) {
        if constexpr (kReads) {
            (void)record_.raw(size);
        } else {
            record_.raw(std::string(size, '\0'));
        }
    }

    // The items of a vector whose length is known. The reader appends them.
    template <typename Vector>
    void items(Vector& values, std::size_t count) {
        if constexpr (kReads) {
            if (count > record_.rest().size()) return record_.fail();
            values.reserve(std::min(count, kReserveMax));
            for (; count > 0 && !record_.failed(); --count)
                field(values.emplace_back());
        } else {
            for (const auto& value : values)
                field(value);
        }
    }

    // The fields of a variant's alternative. The reader makes the one with this index.
    template <typename Variant>
    void alternative(Variant& variant, std::size_t index) {
        constexpr std::size_t kSize = std::variant_size_v<Variant>;
        static constexpr auto kEach = []<std::size_t... Index>(std::index_sequence<Index...>) {
            return std::array{&alternative_at<Index, Variant>...};
        }(std::make_index_sequence<kSize>());
        require(index < kSize);
        if (index < kSize) kEach[index](record_, variant);
    }

    // An integer, an ID or an enum, without a check.
    template <typename Value>
    void number(Value& value) {
        using Integer = decltype(field_list::to_integer(value));
        static_assert(std::unsigned_integral<Integer>);
        if constexpr (kReads) {
            if constexpr (sizeof(Integer) == 1) value = Value(record_.u8());
            if constexpr (sizeof(Integer) == 2) value = Value(record_.u16());
            if constexpr (sizeof(Integer) == 4) value = Value(record_.u32());
            if constexpr (sizeof(Integer) == 8) value = Value(record_.u64());
        } else {
            if constexpr (sizeof(Integer) == 1) record_.u8(field_list::to_integer(value));
            if constexpr (sizeof(Integer) == 2) record_.u16(field_list::to_integer(value));
            if constexpr (sizeof(Integer) == 4) record_.u32(field_list::to_integer(value));
            if constexpr (sizeof(Integer) == 8) record_.u64(field_list::to_integer(value));
        }
    }

    // For a field that has an encoder and a decoder of its own.
    [[nodiscard]] Record& record() { return record_; }

  private:
    // A count is not trusted with more memory than this many items.
    static constexpr std::size_t kReserveMax = 4096;

    template <typename Value>
    void field(Value& value) {
        using Plain = std::remove_const_t<Value>;
        if constexpr (std::same_as<Plain, bool>) {
            bits(value);
        } else if constexpr (std::integral<Plain> || field_list::IsId<Plain>) {
            number(value);
        } else if constexpr (std::same_as<Plain, std::string_view> ||
                             std::same_as<Plain, std::string>) {
            if constexpr (kReads) value = record_.text();
            if constexpr (!kReads) record_.text(value);
        } else if constexpr (std::same_as<Plain, SharedBytes>) {
            if constexpr (kReads) value = SharedBytes(as_bytes(record_.text()));
            if constexpr (!kReads) record_.text(value.text());
        } else if constexpr (field_list::kIs<Plain, std::vector>) {
            auto count = static_cast<uint32_t>(value.size());
            number(count);
            items(value, count);
        } else if constexpr (field_list::kIs<Plain, std::optional>) {
            bits(value);
            if (value) field(*value);
        } else if constexpr (requires(RecordReader& in) { Plain::read(in); }) {
            if constexpr (kReads) value = Plain::read(record_);
            if constexpr (!kReads) value.write(record_);
        } else {
            kFields<Plain>(*this, value);
        }
    }

    template <std::size_t Index, typename Variant>
    static void alternative_at(Record& record, Variant& variant) {
        if constexpr (kReads) FieldIo(record).field(variant.template emplace<Index>());
        if constexpr (!kReads) FieldIo(record).field(std::get<Index>(variant));
    }

    template <typename Part>
    static constexpr unsigned width_of() {
        if constexpr (requires { Part::kWidth; }) {
            return Part::kWidth;
        } else {
            static_assert(std::same_as<Part, bool> || field_list::kIs<Part, std::optional>);
            return 1;
        }
    }

    template <typename Part>
    static uint64_t bits_of(const Part& part) {
        if constexpr (requires { Part::kWidth; }) {
            return field_list::to_integer(part.value) & ((uint64_t{1} << Part::kWidth) - 1);
        } else {
            return part ? 1 : 0;
        }
    }

    template <typename Part>
    static void take_bits(uint64_t& rest, Part& part) {
        const uint64_t taken = rest & ((uint64_t{1} << width_of<Part>()) - 1);
        rest >>= width_of<Part>();
        if constexpr (std::same_as<Part, bool>) {
            part = taken != 0;
        } else if constexpr (field_list::kIs<Part, std::optional>) {
            // Clang does not see the default constructor of a nested struct with initializers.
            if (taken != 0) part.emplace(typename Part::value_type{});
        } else {
            using Value = std::remove_reference_t<decltype(part.value)>;
            part.value = Value(static_cast<decltype(field_list::to_integer(part.value))>(taken));
        }
    }

    Record& record_;
};

using FieldWriter = FieldIo<RecordWriter>;
using FieldReader = FieldIo<RecordReader>;

// For the rare step of a list that only the reader takes: `if constexpr (Reads<decltype(io)>)`.
template <typename Io>
concept Reads = std::remove_cvref_t<Io>::kReads;

}  // namespace quorate::cluster
