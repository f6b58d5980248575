#include "broker/auth/key_url.h"

#include "tests/unit/catch.h"

namespace quorate::broker::test {

TEST_CASE("Keys come by https, or from this machine alone", "[auth][jwt]") {
    for (const char* good : {"https://issuer.example/jwks.json", "http://127.0.0.1:80/k",
                             "http://localhost/k", "http://[::1]:8080/k"}) {
        INFO(good);
        CHECK(KeyUrl::is_url(good));
        CHECK(KeyUrl::is_safe(good));
    }
    for (const char* bad : {"http://issuer.example/k", "http://127.0.0.1.example/k", "file:///k",
                            "http://localhost:x@issuer.example/k", "http://127.0.0.1", "ftp://h/k",
                            "https://me:secret@issuer.example/k"}) {
        INFO(bad);
        CHECK(KeyUrl::is_url(bad));
        CHECK_FALSE(KeyUrl::is_safe(bad));
    }
    CHECK_FALSE(KeyUrl::is_url("/etc/quorate/issuer.jwks"));
}

TEST_CASE("A redirect never drops TLS, and never leads from outside to this machine",
          "[auth][jwt]") {
    const std::string remote = "https://issuer.example/k";
    for (const char* good : {"https://cdn.example/k", "https://127.0.0.1.example/k",
                             "https://192.0.2.1/k", "https://[2001:db8::1]/k"}) {
        INFO(good);
        CHECK(redirect_fault(remote, good) == nullptr);
    }
    for (const char* bad :
         {"http://issuer.example/k", "http://127.0.0.1/k", "https://127.0.0.1/k",
          "https://127.8.9.1/k", "https://LocalHost./k", "https://a.localhost/k", "https://[::1]/k",
          "https://[::ffff:127.0.0.1]/k", "https://0.0.0.0/k", "https://2130706433/k",
          "https://0x7f.1/k", "https://me:secret@cdn.example/k", "file:///k", "ftp://h/k"}) {
        INFO(bad);
        CHECK(redirect_fault(remote, bad) != nullptr);
    }
    CHECK(redirect_fault("http://127.0.0.1:1/k", "http://localhost:2/k") == nullptr);
    CHECK(redirect_fault("http://127.0.0.1:1/k", remote) == nullptr);
    CHECK(redirect_fault("http://127.0.0.1:1/k", "http://issuer.example/k") != nullptr);
    CHECK(redirect_fault("https://127.0.0.1:1/k", "http://127.0.0.1:1/k") != nullptr);
}

TEST_CASE("Only so many clients wait for keys, until they are taken", "[auth][jwt]") {
    KeyUrl keys([] {});
    std::size_t taken = 0;
    while (taken <= KeyUrl::kWaitersMax && keys.demand("new", [](bool) {}))
        ++taken;
    CHECK(taken == KeyUrl::kWaitersMax);
}

}  // namespace quorate::broker::test
