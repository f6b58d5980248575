// The key `connectors`, as far as the loader handles it.
#include "broker/config/held_options.h"
#include "broker/config/reload.h"
#include "broker/config/yaml_loader.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

const std::string kWithConnector = "log: {level: info}\nconnectors:\n  a: {key: '${topic}'}\n";

TEST_CASE("The loader keeps the whole document of connectors") {
    const Result<Config> config = parse_config(kWithConnector, "q.yaml");
    REQUIRE(config.ok());
    CHECK(config->connectors.text == kWithConnector);
    CHECK(config->connectors.file == "q.yaml");
    for (const char* none : {"", "connectors:", "connectors: {}"})
        CHECK(parse_config(none, "q.yaml")->connectors == ConnectorsConfig());
}

TEST_CASE("Connectors are set as a whole") {
    ConfigSources sources;
    sources.sets = {"connectors={a: {key: '${topic}'}}"};
    const Result<Config> config = load_config(sources);
    REQUIRE(config.ok());
    CHECK(parse_config(config->connectors.text, "q.yaml")->connectors.value ==
          config->connectors.value);
    CHECK(config->connectors.text.find("${topic}") != std::string::npos);
    sources.sets.emplace_back("connectors={}");
    CHECK(load_config(sources)->connectors.text.empty());
    sources.sets = {"connectors.a.key=b"};
    CHECK(load_config(sources).error().message.find("set as a whole") != std::string::npos);
    CHECK(parse_config("connectors: [a]", "q.yaml").error().message ==
          "q.yaml:1: connectors: expected a mapping from names to definitions");
    CHECK(parse_config("connector: {}", "q.yaml").error().message.ends_with("mean connectors?"));
}

TEST_CASE("A reload carries the connectors, and names them only if they changed") {
    const Config running = parse_config(kWithConnector, "q.yaml").value();
    const Config commented = parse_config("# note\n" + kWithConnector, "q.yaml").value();
    const Reload same = merge_reload(running, commented, {});
    CHECK(same.config.connectors == commented.connectors);
    CHECK(same.applied.empty());
    const Reload removed = merge_reload(running, parse_config("", "q.yaml").value(), {});
    CHECK(removed.config.connectors.text.empty());
    REQUIRE(removed.applied.size() == 1);
    CHECK(removed.applied[0].option == "connectors");
}

TEST_CASE("Setting options on a running node cannot change its connectors") {
    Config running = parse_config(kWithConnector, "q.yaml").value();
    HeldOptions held(running);
    OptionOrder order;
    order.document = "# note\n" + kWithConnector;
    CHECK(held.carry_out(order, running).ok());
    order.set = {"connectors={}"};
    CHECK(held.carry_out(order, running).error().message.ends_with("quoratectl connector put"));
    CHECK(running.connectors.text == kWithConnector);
}

}  // namespace
}  // namespace quorate::broker
