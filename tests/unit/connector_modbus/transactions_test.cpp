#include "broker/connector/modbus/transactions.h"

#include <initializer_list>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::modbus {
namespace {

std::string octets(std::initializer_list<int> values) {
    std::string out;
    for (const int each : values)
        out += static_cast<char>(each);
    return out;
}

// `rest` begins with the unit.
std::string framed(int id, std::initializer_list<int> rest) {
    return octets({id >> 8, id, 0, 0, 0, static_cast<int>(rest.size())}) + octets(rest);
}

// Why `answer` is no answer to the request with identifier 1, or "ok".
std::string verdict_on(const Request& request, const std::string& answer) {
    Transactions transactions(0);
    (void)transactions.begin(request);
    std::optional<Reply> reply = transactions.receive(answer);
    if (!reply) reply = transactions.give_up();
    return reply->kind == Reply::Kind::Ok ? "ok" : reply->cause.substr(reply->cause.find(':') + 2);
}

TEST_CASE("requests and their answers are those of the Modbus specification") {
    using enum WriteFunction;
    struct Example {
        Request request;
        std::string sent;
        std::string answer;
        std::vector<uint16_t> words{};
    };
    const std::vector<Example> examples{
        {{Table::Coil, 19, 10},
         framed(1, {1, 1, 0, 19, 0, 10}),
         framed(1, {1, 1, 2, 0xCD, 0x02}),
         {1, 0, 1, 1, 0, 0, 1, 1, 0, 1}},
        {{Table::Discrete, 196, 1}, framed(1, {1, 2, 0, 196, 0, 1}), framed(1, {1, 2, 1, 1}), {1}},
        {{Table::Holding, 107, 2, {}, 250},
         framed(1, {250, 3, 0, 107, 0, 2}),
         framed(1, {250, 3, 4, 0x02, 0x2B, 0xFF, 0}),
         {555, 0xFF00}},
        {{Table::Input, 8, 1}, framed(1, {1, 4, 0, 8, 0, 1}), framed(1, {1, 4, 2, 0, 10}), {10}},
        {{Table::Coil, 172, 1, {1}, 1, Coil},
         framed(1, {1, 5, 0, 172, 0xFF, 0}),
         framed(1, {1, 5, 0, 172, 0xFF, 0})},
        {{Table::Holding, 1, 1, {3}}, framed(1, {1, 6, 0, 1, 0, 3}), framed(1, {1, 6, 0, 1, 0, 3})},
        {{Table::Coil, 19, 1, {1}, 1, Coils},
         framed(1, {1, 15, 0, 19, 0, 1, 1, 1}),
         framed(1, {1, 15, 0, 19, 0, 1})},
        {{Table::Holding, 0, 1, {900}, 1, Registers},
         framed(1, {1, 16, 0, 0, 0, 1, 2, 0x03, 0x84}),
         framed(1, {1, 16, 0, 0, 0, 1})},
        {{Table::Holding, 4, 1, {0xF2, 0x25}, 1, Mask},
         framed(1, {1, 22, 0, 4, 0, 0xF2, 0, 0x25}),
         framed(1, {1, 22, 0, 4, 0, 0xF2, 0, 0x25})},
    };
    for (const Example& each : examples) {
        CAPTURE(static_cast<int>(each.sent[7]));
        Transactions transactions(0);
        CHECK(transactions.begin(each.request) == each.sent);
        std::optional<Reply> reply;
        for (const char byte : each.answer) {
            REQUIRE_FALSE(reply);
            reply = transactions.receive({&byte, 1});
        }
        REQUIRE(reply);
        CHECK(reply->kind == Reply::Kind::Ok);
        CHECK(reply->words == each.words);
    }
}

TEST_CASE("only the exact echo from the same unit confirms a write") {
    const Request write{Table::Holding, 0, 1, {900}};
    CHECK(verdict_on(write, framed(1, {1, 6, 0, 0, 3, 0x84})) == "ok");
    CHECK(verdict_on(write, framed(1, {1, 6, 0, 0, 0, 100})) ==
          "it echoes the value 100 instead of 900");
    CHECK(verdict_on(write, framed(1, {1, 6, 0, 1, 3, 0x84})) ==
          "it echoes the address 1 instead of 0");
    CHECK(verdict_on(write, framed(1, {2, 6, 0, 0, 3, 0x84})) == "it is from unit 2");
    CHECK(verdict_on(write, framed(1, {2, 0x86, 2})) == "it is from unit 2");
    CHECK(verdict_on(write, framed(1, {1, 3, 2, 3, 0x84})) == "it has function 3 instead of 6");
    CHECK(verdict_on(write, framed(2, {1, 6, 0, 0, 3, 0x84})) ==
          "it has the transaction identifier of another request");
    CHECK(verdict_on(write, framed(1, {1, 6, 0, 0, 3})) == "it has the wrong size");
    CHECK(verdict_on(write, framed(1, {1, 6, 0, 0, 3, 0x84}).substr(0, 9)) == "it is incomplete");
    CHECK(verdict_on({Table::Holding, 0, 2, {1, 2}, 1, WriteFunction::Registers},
                     framed(1, {1, 16, 0, 0, 0, 1})) == "it echoes the count 1 instead of 2");
}

TEST_CASE("an answer of the wrong size, or one that is not Modbus, is no value") {
    const Request read{Table::Holding, 0, 1};
    for (const std::string& answer : {framed(1, {1, 3, 4, 0, 1, 0, 2}), framed(1, {1, 3, 4, 0, 1}),
                                      framed(1, {1, 3}), framed(1, {1, 0x83})})
        CHECK(verdict_on(read, answer) == "it has the wrong size");
    CHECK(verdict_on(read, "HTTP/1.1 400 Bad Request") == "it is not Modbus TCP");
    CHECK(verdict_on(read, framed(1, {1})) == "it is not Modbus TCP");
    CHECK(verdict_on(read, framed(1, {1, 0x83, 2})) == "Illegal data address");
}

TEST_CASE("a late answer is skipped, also on the next connection or when identifiers wrap") {
    const Request read{Table::Holding, 0, 1};
    Transactions transactions(0);
    (void)transactions.begin(read);
    (void)transactions.give_up();
    if (GENERATE(false, true)) transactions.reset();
    const int between = GENERATE(0, 65'535);
    for (int i = 0; i < between; ++i) {
        const std::string id = transactions.begin(read).substr(0, 2);
        (void)transactions.receive(id + framed(0, {1, 3, 2, 0, 0}).substr(2));
    }
    const std::string id = transactions.begin(read).substr(0, 2);
    CHECK_FALSE(transactions.receive(framed(1, {1, 3, 2, 0, 11})));
    const auto reply = transactions.receive(id + framed(0, {1, 3, 2, 0, 22}).substr(2));
    REQUIRE(reply);
    CHECK(reply->words == std::vector<uint16_t>{22});
}

}  // namespace
TEST_CASE("an RTU answer is found behind noise, and never with a wrong bit") {
    const std::string answer = octets({0x11, 3, 6, 0xAE, 0x41, 0x56, 0x52, 0x43, 0x40, 0x49, 0xAD});
    const auto reply_to = [](const std::string& bytes) {
        Transactions line(0, Framing::Rtu);
        CHECK(line.begin({Table::Holding, 107, 3, {}, 0x11}) ==
              octets({0x11, 3, 0, 0x6B, 0, 3, 0x76, 0x87}));
        for (const char& each : bytes) {
            if (auto reply = line.receive({&each, 1})) return *reply;
        }
        return line.give_up();
    };
    CHECK(reply_to(octets({0, 0x11, 3}) + answer).words ==
          std::vector<uint16_t>{0xAE41, 0x5652, 0x4340});
    for (std::size_t bit = 0; bit < 8 * answer.size(); ++bit) {
        std::string damaged = answer;
        damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
        CHECK_FALSE(reply_to(damaged).answered());
    }
}

TEST_CASE("the text that a converter sends at intervals is no RTU frame") {
    CHECK_FALSE(may_begin_rtu_frame("www.example.org", 'w'));
    CHECK(may_begin_rtu_frame("noise\x01\x03\x02", 1));
    CHECK(may_begin_rtu_frame("noise\x01", 1));
}

}  // namespace quorate::broker::connector::modbus
