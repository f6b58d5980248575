#include "broker/frontend/log_topics.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "proto/base/environment.h"
#include "proto/mqtt/cut_text.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kLogTopicPrefix = "$SYS/broker/log/";

bool names_log_topic(const LogField& field) {
    return field.text().find(kLogTopicPrefix) != std::string_view::npos;
}

}  // namespace

void LogTopics::follow(Logger* logger, std::string_view node) {
    if (logger == logger_) return;
    if (logger_ != nullptr) logger_->set_tap(nullptr);
    logger_ = logger;
    node_ = node;
    on_.store(logger != nullptr, std::memory_order_relaxed);
    (void)take();  // Discards leftover lines, which would be published late.
    if (logger != nullptr) logger->set_tap(this);
}

std::string LogTopics::name(std::string_view text) {
    constexpr std::size_t kNameBytesMax = 1024;
    const std::string cut = mqtt::cut_text(text, kNameBytesMax);
    const bool is_text = mqtt::valid_utf8_payload(cut);
    std::string out;
    for (std::size_t i = 0; i < cut.size(); ++i) {
        const auto byte = static_cast<unsigned char>(cut[i]);
        // U+0080 to U+009F are control characters too.
        const bool c1 = is_text && byte == 0xC2 && i + 1 < cut.size() &&
                        static_cast<unsigned char>(cut[i + 1]) < 0xA0;
        if (c1) {
            out += fmt::format("\\u{:04x}", static_cast<unsigned char>(cut[++i]));
        } else if (byte < 0x20 || byte == 0x7F || (byte > 0x7F && !is_text)) {
            out += fmt::format("\\x{:02x}", byte);
        } else {
            out += cut[i];
        }
    }
    return out;
}

void LogTopics::add(std::string_view below, std::string_view text) {
    Line line{fmt::format("{}{}", kLogTopicPrefix, below),
              fmt::format("{}: {}", SystemClock().wall() / std::chrono::seconds(1), text)};
    const std::lock_guard lock(mutex_);
    if (bytes_ >= kBytesMax) {
        ++waiting_.dropped;
        return;
    }
    bytes_ += line.topic.size() + line.payload.size();
    waiting_.lines.push_back(std::move(line));
}

void LogTopics::on_line(const LogLine& line) {
    const bool own_words = line.component == kOwnWords.view() && line.event.starts_with("client_");
    if (line.level == LogLevel::Debug || own_words ||
        std::ranges::any_of(line.fields, names_log_topic))
        return;
    std::string text = format_line(line, LogFormat::Text);
    text.erase(0, text.find(": ") + 2);  // Removes time, level and component.
    if (!node_.empty()) text += " logged_by=" + node_;
    add(line.level == LogLevel::Error ? "E" : (line.level == LogLevel::Warn ? "W" : "I"), text);
}

LogTopics::Batch LogTopics::take() {
    const std::lock_guard lock(mutex_);
    bytes_ = 0;
    return std::exchange(waiting_, {});
}

}  // namespace quorate::broker
