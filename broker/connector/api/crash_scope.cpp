#include "broker/connector/api/crash_scope.h"

#include <atomic>
#include <utility>

namespace quorate::broker::connector {
namespace {

thread_local const std::string* scope_connector = nullptr;
std::atomic<int> crash_scopes{0};

}  // namespace

CrashScope::CrashScope(std::string connector)
    : connector_(std::move(connector)), stack_(std::make_unique_for_overwrite<Stack>()) {
    const stack_t stack{stack_->data(), 0, stack_->size()};
    ::sigaltstack(&stack, &earlier_stack_);
    sigset_t fatal;
    ::sigemptyset(&fatal);
    for (const int each : kSignals)
        ::sigaddset(&fatal, each);
    ::pthread_sigmask(SIG_UNBLOCK, &fatal, nullptr);
    scope_connector = &connector_;
    if (!connector_.empty()) ++crash_scopes;
}

CrashScope::~CrashScope() {
    if (!connector_.empty()) --crash_scopes;
    scope_connector = nullptr;
    ::sigaltstack(&earlier_stack_, nullptr);
}

std::string_view CrashScope::connector() {
    return scope_connector != nullptr ? *scope_connector : std::string_view();
}

bool CrashScope::any() {
    return crash_scopes > 0;
}

}  // namespace quorate::broker::connector
