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

}  // namespace quorate::broker::test
