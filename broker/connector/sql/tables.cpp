#include "broker/connector/sql/tables.h"

#include <array>
#include <optional>
#include <utility>
#include <vector>

#include <sqlite3.h>

#include "broker/connector/sql/json_path.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::sqlite {
namespace {

class MessageRows {
  public:
    static constexpr const char* kSchema =
        "CREATE TABLE x(topic, payload COLLATE device, data, client_id, user, qos, retain, "
        "received_at)";

    explicit MessageRows(Environment& environment) : environment_(environment) {}

    static int plan(sqlite3_index_info& info) {
        info.estimatedCost = 1;
        info.estimatedRows = 1;
        return SQLITE_OK;
    }
    Status begin(std::span<sqlite3_value*> /*arguments*/) {
        payload_is_text_.reset();
        return {};
    }
    [[nodiscard]] static std::size_t size() { return 1; }

    Status column(sqlite3_context* context, std::size_t /*row*/, int index) {
        const Message& message = *environment_.message;
        switch (static_cast<Column>(index)) {
            case Column::Topic:
                return_text(context, message.content.topic);
                break;
            case Column::Payload:
                return_payload(context);
                break;
            case Column::Data:
                return return_data(context);
            case Column::ClientId:
                if (!message.client_id.empty()) return_text(context, message.client_id);
                break;
            case Column::User:
                if (!message.user.empty()) return_text(context, message.user);
                break;
            case Column::Qos:
                sqlite3_result_int(context, static_cast<int>(message.content.qos));
                break;
            case Column::Retain:
                sqlite3_result_int(context, message.content.retain ? 1 : 0);
                break;
            case Column::ReceivedAt:
                return_text(context, time_value(message.received_us).text);
                break;
        }
        return {};
    }

  private:
    enum class Column : uint8_t { Topic, Payload, Data, ClientId, User, Qos, Retain, ReceivedAt };

    void return_payload(sqlite3_context* context) {
        const std::string& payload = *environment_.payload;
        if (!payload_is_text_) payload_is_text_ = mqtt::valid_utf8_payload(payload);
        if (*payload_is_text_) return return_text(context, payload);
        return_blob(context, payload);
    }
    Status return_data(sqlite3_context* context) {
        const Result<SharedJson> data = environment_.json.data();
        if (!data.ok()) return data.error();
        if (*data == nullptr) return {};
        // It has no NUL, and stays until the statement is reset.
        sqlite3_result_text(context, (*data)->text.c_str(), -1, SQLITE_STATIC);
        mark_result_as_json(context);
        return {};
    }

    Environment& environment_;
    std::optional<bool> payload_is_text_;
};

// The children of an array or object. Any other value is one row without a key.
class JsonEachRows {
  public:
    static constexpr const char* kSchema =
        "CREATE TABLE x(key, value, type, json HIDDEN, root HIDDEN)";

    explicit JsonEachRows(Environment& environment) : environment_(environment) {}

    // The arguments arrive as constraints on the hidden columns.
    static int plan(sqlite3_index_info& info) {
        int arguments = 0;
        for (const Column column : {Column::Json, Column::Root}) {
            for (int at = 0; at < info.nConstraint; ++at) {
                const auto& constraint = info.aConstraint[at];
                if (constraint.iColumn != static_cast<int>(column)) continue;
                if (constraint.op != SQLITE_INDEX_CONSTRAINT_EQ) continue;
                if (constraint.usable == 0) return SQLITE_CONSTRAINT;
                info.aConstraintUsage[at] = {++arguments, 1};
                break;
            }
            if (arguments == 0) break;
        }
        info.estimatedCost = arguments == 0 ? 1e12 : 25;
        return SQLITE_OK;
    }

    Status begin(std::span<sqlite3_value*> arguments) {
        nodes_.clear();
        if (arguments.empty()) return invalid("json_each: expected JSON, and perhaps a path");
        for (sqlite3_value* const each : arguments) {
            if (sqlite3_value_type(each) == SQLITE_NULL) return {};
        }
        const auto path = parse_path(arguments.size() > 1 ? bytes_of(arguments[1]) : "$");
        if (!path.ok()) return invalid("json_each: " + path.error().message);
        Result<SharedJson> json = environment_.json.parse(bytes_of(arguments[0]));
        if (!json.ok()) return invalid("json_each: " + json.error().message);
        json_ = std::move(json).value();
        const std::optional<uint32_t> parent = find_node(json_->document, *path);
        if (!parent) return {};
        parent_ = *parent;
        const bool container = json_->document.kind(parent_) == Value::Kind::Json;
        nodes_ = container ? json_->document.children(parent_) : std::vector{parent_};
        return {};
    }
    [[nodiscard]] std::size_t size() const { return nodes_.size(); }

    Status column(sqlite3_context* context, std::size_t row, int index) const {
        const JsonDocument& document = json_->document;
        const uint32_t node = nodes_[row];
        switch (static_cast<Column>(index)) {
            case Column::Key:
                if (document.is_object(parent_)) {
                    return_text(context, document.key(node));
                } else if (node != parent_) {
                    sqlite3_result_int64(context, static_cast<int64_t>(row));
                }
                break;
            case Column::Value:
                return_node(context, document, node);
                break;
            case Column::Type:
                return_text(context, type_of_node(document, node));
                break;
            case Column::Json:
            case Column::Root:
                break;
        }
        return {};
    }

  private:
    enum class Column : uint8_t { Key, Value, Type, Json, Root };

    Environment& environment_;
    SharedJson json_;
    uint32_t parent_ = 0;
    std::vector<uint32_t> nodes_;
};

// Presents a class such as the two above to SQLite.
template <typename Rows>
class TableModule {
  public:
    static bool add(sqlite3* connection, const char* name, Environment& environment) {
        static const sqlite3_module module = make();
        return sqlite3_create_module(connection, name, &module, &environment) == SQLITE_OK;
    }

  private:
    struct Table : sqlite3_vtab {
        explicit Table(Environment& shared) : sqlite3_vtab{}, environment(shared) {}
        Environment& environment;
    };
    struct Cursor : sqlite3_vtab_cursor {
        explicit Cursor(Environment& shared) : sqlite3_vtab_cursor{}, rows(shared) {}
        Rows rows;
        std::size_t row = 0;
    };

    static Cursor& cursor_of(sqlite3_vtab_cursor* base) { return *static_cast<Cursor*>(base); }
    static Environment& environment_of(sqlite3_vtab* base) {
        return static_cast<Table*>(base)->environment;
    }
    template <typename Derived, typename Base>
    static int destroy(Base* base) noexcept {
        std::default_delete<Derived>()(static_cast<Derived*>(base));
        return SQLITE_OK;
    }

    static int connect(sqlite3* connection, void* environment, int /*count*/,
                       const char* const* /*arguments*/, sqlite3_vtab** out,
                       char** /*error*/) noexcept {
        const int declared = sqlite3_declare_vtab(connection, Rows::kSchema);
        if (declared == SQLITE_OK)
            *out = std::make_unique<Table>(*static_cast<Environment*>(environment)).release();
        return declared;
    }
    static int filter(sqlite3_vtab_cursor* base, int /*plan*/, const char* /*plan_text*/, int count,
                      sqlite3_value** arguments) noexcept {
        if (!environment_of(base->pVtab).budget.has_time()) return SQLITE_INTERRUPT;
        cursor_of(base).row = 0;
        const Status begun =
            cursor_of(base).rows.begin({arguments, static_cast<std::size_t>(count)});
        if (begun.ok()) return SQLITE_OK;
        sqlite3_free(base->pVtab->zErrMsg);
        base->pVtab->zErrMsg = sqlite3_mprintf("%s", begun.error().message.c_str());
        return SQLITE_ERROR;
    }
    static int column(sqlite3_vtab_cursor* base, sqlite3_context* context, int index) noexcept {
        // Operators cannot be interrupted, but each use of a column in them comes here.
        if (!environment_of(base->pVtab).budget.has_time()) return SQLITE_INTERRUPT;
        const Status read = cursor_of(base).rows.column(context, cursor_of(base).row, index);
        if (read.ok()) return SQLITE_OK;
        sqlite3_result_error(context, read.error().message.c_str(), -1);
        return SQLITE_ERROR;
    }

    static sqlite3_module make() {
        sqlite3_module module{};
        module.xConnect = connect;
        module.xDisconnect = destroy<Table, sqlite3_vtab>;
        module.xBestIndex = [](sqlite3_vtab* /*table*/, sqlite3_index_info* info) {
            return Rows::plan(*info);
        };
        module.xOpen = [](sqlite3_vtab* table, sqlite3_vtab_cursor** out) {
            *out = std::make_unique<Cursor>(environment_of(table)).release();
            return SQLITE_OK;
        };
        module.xClose = destroy<Cursor, sqlite3_vtab_cursor>;
        module.xFilter = filter;
        module.xNext = [](sqlite3_vtab_cursor* base) {
            ++cursor_of(base).row;
            return SQLITE_OK;
        };
        module.xEof = [](sqlite3_vtab_cursor* base) {
            return cursor_of(base).row < cursor_of(base).rows.size() ? 0 : 1;
        };
        module.xColumn = column;
        module.xRowid = [](sqlite3_vtab_cursor* base, sqlite3_int64* out) {
            *out = static_cast<sqlite3_int64>(cursor_of(base).row);
            return SQLITE_OK;
        };
        return module;
    }
};

}  // namespace

bool add_tables(sqlite3* connection, Environment& environment) {
    // So that payload = 'ON' holds with a final NUL, and the column still has all its bytes.
    const auto compare = [](void* /*data*/, int a_size, const void* a, int b_size, const void* b) {
        return without_framing({static_cast<const char*>(a), static_cast<std::size_t>(a_size)})
            .compare(
                without_framing({static_cast<const char*>(b), static_cast<std::size_t>(b_size)}));
    };
    return sqlite3_drop_modules(connection, nullptr) == SQLITE_OK &&
           sqlite3_create_collation(connection, "device", SQLITE_UTF8, nullptr, compare) ==
               SQLITE_OK &&
           TableModule<MessageRows>::add(connection, "message", environment) &&
           TableModule<JsonEachRows>::add(connection, "json_each", environment);
}

}  // namespace quorate::broker::connector::sqlite
