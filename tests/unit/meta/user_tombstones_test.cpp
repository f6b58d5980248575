#include "cluster/meta/user_tombstones.h"

#include "proto/base/environment.h"
#include "tests/unit/meta/meta_harness.h"
#include "tests/unit/meta/user_texts.h"

namespace quorate::cluster::test {

TEST_CASE("Every command that removes a user leaves its tombstone, and a put takes it away") {
    const std::vector<std::string> names{"a", "b", "c", std::string(kMetaTextMax, 'd')};
    Random random(11);
    Meta meta;
    meta.found({"n1"}, 1, 1);
    MetaTexts model;
    for (int round = 0; round < 400; ++round) {
        std::vector<std::string> keys(1 + random.below(3));
        std::vector<TextChange> changes;
        for (std::string& key : keys) {
            const std::string& name = names.at(random.below(names.size()));
            const std::string tombstone = removed_key(name);
            const bool puts = random.below(2) == 0;
            key = random.below(3) == 0 ? tombstone : name;
            const std::string_view text = key == name ? "hash:ops" : kRemovedFromFile;
            changes.push_back({key, puts ? std::optional(text) : std::nullopt});
            if (key == name && puts) {
                model[name] = text;
                model.erase(tombstone);
            } else if (key == name) {
                if (model.erase(name) > 0) model[tombstone] = "!:ops";
            } else if (!puts) {
                model.erase(tombstone);
            } else if (!model.contains(name)) {
                model.try_emplace(tombstone, text);
            }
        }
        if (changes.size() > 1) {
            REQUIRE(meta.code(ChangeUsers{changes}) == MetaCode::Applied);
        } else if (const std::optional<std::string_view> text = changes[0].text) {
            meta.ask(PutUser{keys[0], *text});
        } else {
            meta.ask(RemoveUser{keys[0]});
        }
        REQUIRE(texts_of(*meta.state.users()) == model);
        MetaState again;
        REQUIRE(again.load(meta.store).ok());
        REQUIRE(again.digest() == meta.state.digest());
        REQUIRE(again.users()->removed_count() == meta.state.users()->removed_count());
    }
}

TEST_CASE("Each node marks the tombstone of a line for itself") {
    Meta meta;
    meta.found({"n1"}, 1, 1);
    const auto after = [&meta](std::string_view text) {
        REQUIRE(meta.code(ChangeUsers{{{"#removed a", text}}}) == MetaCode::Applied);
        const std::string* const stored = meta.state.users()->find("#removed a");
        return stored != nullptr ? *stored : "none";
    };
    CHECK(after("file -1") == "none");
    CHECK(after("file:$tenant:acme") == "none");
    CHECK(after("file +2") == "file +2");
    CHECK(after("file +1") == "file +1 +2");
    CHECK(after("file -2") == "file +1 -2");
    CHECK(after("file x1 +3") == "file -2 +3");
    CHECK(after("file:$tenant:acme") == "file -2 +3:$tenant:acme");
    CHECK(after("file x2 x3") == "file:$tenant:acme");
    meta.ask(PutUser{"a", "hash"});
    meta.ask(RemoveUser{"a"});
    CHECK(after("file +1") == "!");
}

TEST_CASE("Tombstones take the room of users, and none of that of bans") {
    Meta meta;
    meta.found({"n1"}, 1, 1);
    std::vector<std::string> names(kOtherNamesMax + 1);
    ChangeUsers fleet;
    for (std::string& name : names) {
        name = std::to_string(fleet.changes.size());
        fleet.changes.push_back({name, "x"});
    }
    REQUIRE(meta.code(fleet) == MetaCode::Applied);
    for (TextChange& change : fleet.changes)
        change.text.reset();
    CHECK(meta.code(fleet) == MetaCode::Applied);
    CHECK(meta.state.users()->user_count() == 0);
    CHECK(meta.state.users()->removed_count() == names.size());
    CHECK(meta.code(PutUser{"#ban user 7", "1"}) == MetaCode::Applied);
    CHECK(meta.code(RemoveUser{"#ban user 7"}) == MetaCode::Applied);
    CHECK(meta.state.users()->size() == names.size());
}

TEST_CASE("Below level 18 a removal leaves nothing") {
    Meta meta;
    meta.ask(form_of({"n1"}, 1, 1));
    StartNode start{NodeId(1), "h:1"};
    start.feature_level = kFeatureFloor;
    meta.ask(start);
    REQUIRE(meta.state.cluster().feature_level == kFeatureFloor);
    meta.ask(PutUser{"alice", "x"});
    meta.ask(RemoveUser{"alice"});
    CHECK(meta.state.users()->empty());
}

}  // namespace quorate::cluster::test
