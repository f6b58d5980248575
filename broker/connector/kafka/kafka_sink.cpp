#include "broker/connector/kafka/kafka_sink.h"

#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "proto/base/environment.h"
#include "proto/pem/pem_file.h"

namespace quorate::broker::connector {
namespace {

constexpr std::chrono::milliseconds kKafkaPoll{100};
// How long a wait lasts before it counts as an outage, with and without an error of librdkafka.
constexpr std::chrono::seconds kOutageWithError{1};
constexpr std::chrono::seconds kOutageWithoutError{5};
constexpr std::chrono::seconds kFatalGrace{2};  // for the reports of requests in flight
// librdkafka never forgets a topic.
constexpr std::size_t kTopicsPerProducerMax = 2048;

Error kafka_unavailable(std::string cause) {
    return {ErrorCode::Unavailable, std::move(cause)};
}

// The contents of the TLS files, and last the password.
Result<std::vector<std::string>> read_kafka_credentials(const KafkaSettings& settings,
                                                        const Secrets& secrets) {
    std::vector<std::string> contents;
    const TlsFiles tls = settings.tls.value_or(TlsFiles{});
    for (const std::string* file : {&tls.ca, &tls.cert, &tls.key}) {
        if (file->empty()) continue;
        Result<std::string> text = pem::read_text(secrets.path(*file));
        if (!text) return text.error();
        contents.push_back(std::move(*text));
    }
    if (!settings.sasl_mechanism.empty()) {
        Result<std::string> password = secrets.line(settings.password_file);
        if (!password) return password.error();
        contents.push_back(std::move(*password));
    }
    return contents;
}

Status open_producer(KafkaProducer& producer, const KafkaSettings& settings, const Secrets& secrets,
                     const std::vector<std::string>& credentials) {
    const std::string timeout = std::to_string(settings.timeout.count());
    const std::string request_bytes = std::to_string(settings.format.request_bytes_max);
    const bool sasl = !settings.sasl_mechanism.empty();
    KafkaProducer::Properties out{
        {"bootstrap.servers", settings.brokers},
        {"client.id", settings.client_id},
        {"enable.idempotence", "true"},
        {"message.timeout.ms", "0"},
        {"partitioner", "murmur2_random"},
        {"compression.type", settings.compression},
        // Only the flush at the end of a round sends, and it ignores this delay.
        {"linger.ms", "10000"},
        {"batch.num.messages", "100000"},
        {"batch.size", request_bytes},
        {"message.max.bytes", request_bytes},
        {"queue.buffering.max.kbytes", "65536"},
        {"receive.message.max.bytes", "16777216"},
        {"socket.timeout.ms", timeout},
        {"socket.connection.setup.timeout.ms", timeout},
        {"request.timeout.ms", timeout},
        {"socket.keepalive.enable", "true"},
        {"socket.nagle.disable", "true"},
        {"reconnect.backoff.max.ms", "2000"},
        {"allow.auto.create.topics", settings.create_topics ? "true" : "false"},
        // A record for a missing topic holds up its round for this long.
        {"topic.metadata.propagation.max.ms", settings.create_topics ? "10000" : "500"},
        {"topic.metadata.refresh.interval.ms", "30000"},
        {"security.protocol",
         std::string(sasl ? "sasl_" : "").append(settings.tls ? "ssl" : "plaintext")}};
    pem::Mirror mirror;  // librdkafka reads the files only in open()
    TlsFiles tls = settings.tls.value_or(TlsFiles{});
    if (Status read = secrets.prepare(tls, mirror); !read) return read;
    if (settings.tls) out.emplace_back("ssl.endpoint.identification.algorithm", "https");
    if (!tls.ca.empty()) out.emplace_back("ssl.ca.location", tls.ca);
    if (!tls.cert.empty()) {
        out.emplace_back("ssl.certificate.location", tls.cert);
        out.emplace_back("ssl.key.location", tls.key);
    }
    if (sasl) {
        out.emplace_back("sasl.mechanism", settings.sasl_mechanism);
        out.emplace_back("sasl.username", settings.username);
        out.emplace_back("sasl.password", credentials.back());
    }
    return producer.open(out);
}

// `keeps_waiting` is asked once, when no broker can be reached.
Result<KafkaProducer::Metadata> reach_cluster(
    KafkaProducer& producer, const KafkaSettings& settings, const Interrupt& interrupt,
    const std::function<bool(const std::string& cause)>& keeps_waiting) {
    const SystemClock clock;
    const auto began = clock.now();
    bool asked = false;
    if (const Status sent = producer.request_metadata(settings.fixed_topic); !sent)
        return sent.error();
    while (true) {
        if (auto metadata = producer.await_metadata(kKafkaPoll)) return std::move(*metadata);
        const auto waited = clock.now() - began;
        const KafkaProducer::Trouble trouble = producer.trouble();
        std::string cause =
            trouble.cause.empty() ? "no answer from " + settings.brokers : trouble.cause;
        if (trouble.fatal || (trouble.refused && trouble.all_down) || waited >= settings.timeout ||
            interrupt.requested())
            return kafka_unavailable(std::move(cause));
        if (waited < (trouble.all_down ? kOutageWithError : kOutageWithoutError)) continue;
        if (!std::exchange(asked, true) && !keeps_waiting(cause))
            return kafka_unavailable(std::move(cause));
    }
}

}  // namespace

Result<std::string> test_kafka(KafkaSettings settings, const Secrets& secrets,
                               const Interrupt& interrupt) {
    const bool creates = std::exchange(settings.create_topics, false);
    const auto credentials = read_kafka_credentials(settings, secrets);
    if (!credentials) return credentials.error();
    KafkaProducer producer;
    const Status opened = open_producer(producer, settings, secrets, *credentials);
    if (!opened) return opened.error();
    const auto metadata =
        reach_cluster(producer, settings, interrupt, [](const std::string&) { return false; });
    if (!metadata) return metadata.error();
    const std::string found = "connected; brokers: " + std::to_string(metadata->brokers);
    if (settings.fixed_topic.empty()) return found;
    const std::string topic = "topic " + settings.fixed_topic;
    if (metadata->topic_missing && creates)
        return found + "; " + topic + " does not exist, and Kafka will be asked to create it";
    if (!metadata->topic_error.empty())
        return kafka_unavailable(topic + ": " + metadata->topic_error);
    return found + "; partitions of " + topic + ": " + std::to_string(metadata->partitions);
}

Result<uint64_t> KafkaSink::connect() {
    producer_.reset();
    topics_.clear();
    auto credentials = read_kafka_credentials(settings_, context_.secrets);
    if (!credentials) return credentials.error();
    credentials_ = std::move(*credentials);
    auto producer = std::make_unique<KafkaProducer>();
    const Status opened = open_producer(*producer, settings_, context_.secrets, credentials_);
    if (!opened) return opened.error();
    const auto metadata =
        reach_cluster(*producer, settings_, context_.interrupt, [this](const std::string& cause) {
            context_.reporter.failed(cause);
            stalled_ = true;
            return true;
        });
    if (!metadata) return metadata.error();
    if (!metadata->topic_error.empty())
        return kafka_unavailable("topic " + settings_.fixed_topic + ": " + metadata->topic_error);
    producer_ = std::move(producer);
    return uint64_t{0};
}

WriteResult KafkaSink::write(std::span<const Message> batch) {
    progress_.begin(batch);
    while (!progress_.done()) {
        if (const Status round = run_round(batch); !round) {
            producer_.reset();
            return {WriteResult::Kind::Retry, round.error().message};
        }
        if (std::exchange(stalled_, false)) context_.reporter.connected();
    }
    return progress_.finish();
}

Status KafkaSink::run_round(std::span<const Message> batch) {
    if (context_.interrupt.requested()) return kafka_unavailable("interrupted");
    if (topics_.size() >= kTopicsPerProducerMax) {
        if (const Result<uint64_t> renewed = connect(); !renewed) return renewed.error();
    }
    const std::vector<KafkaProducer::Report> at_once = queue_round(batch);
    const Status awaited = await_round();
    std::vector<KafkaProducer::Report> reports = producer_->take_reports();
    reports.insert(reports.end(), at_once.begin(), at_once.end());
    const Status settled = settle(reports);
    if (awaited && settled) return {};
    if (const KafkaProducer::Trouble trouble = producer_->trouble(); trouble.fatal)
        return kafka_unavailable(trouble.cause);
    return awaited ? settled : awaited;
}

std::vector<KafkaProducer::Report> KafkaSink::queue_round(std::span<const Message> batch) {
    std::vector<KafkaProducer::Report> failed;
    // librdkafka partitions the records of a new topic during the flush, which may cut them into
    // several record batches. The first record of a topic therefore travels without the others.
    std::unordered_set<std::string> new_topics;
    std::size_t bytes = kKafkaRequestOverhead;
    std::size_t count = 0;
    for (std::size_t i = progress_.next_open(0); i < batch.size() && count < progress_.limit();
         i = progress_.next_open(i + 1)) {
        Fields fields(batch[i], context_.session.info().stream);
        const Result<KafkaRecord> record = settings_.format.encode(fields);
        if (!record) {
            progress_.reject(i, record.error().message);
            continue;
        }
        if (new_topics.contains(record->topic)) continue;
        bytes += record->bytes();
        if (bytes > settings_.format.request_bytes_max || topics_.size() >= kTopicsPerProducerMax)
            break;
        if (topics_.insert(record->topic).second) new_topics.insert(record->topic);
        ++count;
        if (const auto report = producer_->produce(*record, i)) {
            failed.push_back(*report);
            if (!blames_message(*report)) break;
        }
    }
    return failed;
}

Status KafkaSink::await_round() {
    const SystemClock clock;
    auto since = clock.now();
    std::optional<std::chrono::nanoseconds> give_up_at;
    while (!producer_->flush(kKafkaPoll)) {
        if (context_.interrupt.requested()) return kafka_unavailable("interrupted");
        const auto now = clock.now();
        const KafkaProducer::Trouble trouble = producer_->trouble();
        if (trouble.fatal) {
            if (!give_up_at) give_up_at = now + kFatalGrace;
            if (now >= *give_up_at) return kafka_unavailable(trouble.cause);
            producer_->purge_unsent();
            continue;
        }
        if (now - since < (trouble.cause.empty() ? kOutageWithoutError : kOutageWithError))
            continue;
        since = now;
        const auto credentials = read_kafka_credentials(settings_, context_.secrets);
        if (credentials && *credentials != credentials_)
            return kafka_unavailable("the password or a TLS file has changed");
        context_.reporter.failed(trouble.cause.empty() ? "Kafka does not confirm the records"
                                                       : trouble.cause);
        stalled_ = true;
    }
    return {};
}

// Where publishers choose the topic, one of them could otherwise block all.
bool KafkaSink::blames_message(const KafkaProducer::Report& report) const {
    return report.outcome == KafkaProducer::Outcome::BadTopic && settings_.fixed_topic.empty();
}

Status KafkaSink::settle(std::span<const KafkaProducer::Report> reports) {
    std::vector<std::size_t> stored;
    std::vector<std::size_t> suspects;
    const char* suspicion = "";
    const char* failure = nullptr;
    for (const KafkaProducer::Report& report : reports) {
        if (report.outcome == KafkaProducer::Outcome::Stored) {
            stored.push_back(report.index);
        } else if (report.outcome == KafkaProducer::Outcome::BadRecord) {
            suspects.push_back(report.index);
            suspicion = report.cause;
        } else if (blames_message(report)) {
            progress_.reject(report.index, report.cause);
        } else {
            failure = report.cause;
        }
    }
    progress_.confirm(stored);
    if (failure != nullptr) return kafka_unavailable(failure);
    progress_.suspect(suspects, suspicion);
    return {};
}

}  // namespace quorate::broker::connector
