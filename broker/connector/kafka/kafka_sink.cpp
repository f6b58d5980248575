#include "broker/connector/kafka/kafka_sink.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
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
constexpr unsigned kLossesMax = 3;
// librdkafka never forgets a topic.
constexpr std::size_t kTopicsPerProducerMax = 2048;

Error kafka_unavailable(std::string cause) {
    return {ErrorCode::Unavailable, std::move(cause)};
}

// Empty, or a warning to append.
std::string scram_warning(const KafkaSettings& settings) {
    const std::optional<std::string> version = KafkaProducer::version_without_strict_scram();
    if (!version || !settings.sasl_mechanism.starts_with("SCRAM")) return {};
    return "; warning: librdkafka " + *version +
           " cannot log in to Kafka 4 with SCRAM, which needs 2.6.1 or later";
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
        if (trouble.refused) cause += scram_warning(settings);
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
    std::string found = "connected; brokers: " + std::to_string(metadata->brokers);
    std::vector<std::string> unchecked;
    const std::string topic = "topic " + settings.fixed_topic;
    std::optional<bool> may_write;
    if (settings.fixed_topic.empty()) {
        unchecked.emplace_back("the topics that messages select");
    } else if (metadata->topic_missing && creates) {
        found += "; " + topic + " does not exist, and Kafka will be asked to create it";
        unchecked.emplace_back("whether Kafka creates it");
    } else if (!metadata->topic_error.empty()) {
        return kafka_unavailable(topic + ": " + metadata->topic_error);
    } else if (metadata->leaderless != 0) {
        return kafka_unavailable(
            topic + ": partitions without a leader: " + std::to_string(metadata->leaderless));
    } else {
        found += "; partitions of " + topic + ": " + std::to_string(metadata->partitions);
        may_write = producer.may_write(settings.fixed_topic, metadata->any_broker, interrupt);
    }
    if (may_write && !*may_write) return kafka_unavailable(topic + ": the ACLs do not allow Write");
    if (!may_write) unchecked.emplace_back("the right to write");
    unchecked.emplace_back("the topic's limits and validation of records");
    return with_unchecked(found + scram_warning(settings), unchecked);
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
    BatchProgress progress(batch.size());
    while (!progress.done()) {
        if (std::optional<Failure> failure = run_round(batch, progress)) {
            using enum WriteResult::Kind;
            if (failure->kind == Retry || failure->kind == Failed || failure->kind == TimedOut)
                producer_.reset();
            return progress.fail(failure->kind, std::move(failure->cause),
                                 std::move(failure->suspects));
        }
        if (std::exchange(stalled_, false)) context_.reporter.connected();
    }
    return progress.finish();
}

std::optional<KafkaSink::Failure> KafkaSink::run_round(std::span<const Message> batch,
                                                       BatchProgress& progress) {
    constexpr auto kRetry = WriteResult::Kind::Retry;
    if (context_.interrupt.requested()) return Failure{kRetry, "interrupted"};
    if (topics_.size() >= kTopicsPerProducerMax) {
        if (const Result<uint64_t> renewed = connect(); !renewed)
            return Failure{kRetry, renewed.error().message};
    }
    const Round round = queue_round(batch, progress);
    std::optional<Failure> failure = await_round();
    std::vector<KafkaProducer::Report> reports = producer_->take_reports();
    reports.insert(reports.end(), round.failed_at_once.begin(), round.failed_at_once.end());
    std::vector<std::size_t> stored;
    for (const KafkaProducer::Report& report : reports) {
        if (report.outcome == KafkaProducer::Outcome::Stored) stored.push_back(report.index);
    }
    progress.confirm(stored);
    std::ranges::sort(stored);
    if (failure) {
        std::ranges::set_difference(round.members, stored, std::back_inserter(failure->suspects));
        if (failure->suspects.empty()) failure->kind = kRetry;
    } else {
        failure = judge(reports);
    }
    if (!failure) return std::nullopt;
    if (const KafkaProducer::Trouble trouble = producer_->trouble(); trouble.fatal)
        return Failure{kRetry, trouble.cause};
    return failure;
}

KafkaSink::Round KafkaSink::queue_round(std::span<const Message> batch, BatchProgress& progress) {
    Round round;
    // librdkafka partitions the records of a new topic during the flush, which may cut them into
    // several record batches. The first record of a topic therefore travels without the others.
    std::unordered_set<std::string> new_topics;
    std::size_t bytes = kKafkaRequestOverhead;
    for (std::size_t i = progress.next_open(0); i < batch.size(); i = progress.next_open(i + 1)) {
        Fields fields(batch[i], context_.session.info().stream);
        const Result<KafkaRecord> record = settings_.format.encode(fields);
        if (!record) {
            progress.reject(i, record.error().message);
            continue;
        }
        if (new_topics.contains(record->topic)) continue;
        bytes += record->bytes();
        if (bytes > settings_.format.request_bytes_max || topics_.size() >= kTopicsPerProducerMax)
            break;
        if (topics_.insert(record->topic).second) new_topics.insert(record->topic);
        round.members.push_back(i);
        if (const auto report = producer_->produce(*record, i)) {
            round.failed_at_once.push_back(*report);
            if (kind_of(report->outcome) != WriteResult::Kind::Unroutable) break;
        }
    }
    return round;
}

std::optional<KafkaSink::Failure> KafkaSink::await_round() {
    using enum WriteResult::Kind;
    const SystemClock clock;
    auto since = clock.now();
    std::optional<std::chrono::nanoseconds> give_up_at;
    // Once the producer is replaced, waiting prevents no duplicate.
    const unsigned losses_max = std::exchange(gave_up_, false) ? 1 : kLossesMax;
    while (!producer_->flush(kKafkaPoll)) {
        if (context_.interrupt.requested()) return Failure{Retry, "interrupted"};
        const auto now = clock.now();
        const KafkaProducer::Trouble trouble = producer_->trouble();
        if (trouble.fatal) {
            if (!give_up_at) give_up_at = now + kFatalGrace;
            if (now >= *give_up_at) return Failure{Retry, trouble.cause};
            producer_->purge_unsent();
            continue;
        }
        if (const KafkaProducer::Losses losses = producer_->losses(); losses.count >= losses_max) {
            gave_up_ = true;
            if (losses.timed_out) return Failure{TimedOut, "Kafka does not answer the request"};
            return Failure{Failed, "Kafka closes the connection on the request"};
        }
        if (now - since < (trouble.cause.empty() ? kOutageWithoutError : kOutageWithError))
            continue;
        since = now;
        const auto credentials = read_kafka_credentials(settings_, context_.secrets);
        if (credentials && *credentials != credentials_)
            return Failure{Retry, "the password or a TLS file has changed"};
        context_.reporter.failed(trouble.cause.empty() ? "Kafka does not confirm the records"
                                                       : trouble.cause);
        stalled_ = true;
    }
    return std::nullopt;
}

// Of several kinds of failure, the one that says least about the records counts.
std::optional<KafkaSink::Failure> KafkaSink::judge(
    std::span<const KafkaProducer::Report> reports) const {
    const auto worst = std::ranges::max_element(reports, {}, &KafkaProducer::Report::outcome);
    if (worst == reports.end() || worst->outcome == KafkaProducer::Outcome::Stored)
        return std::nullopt;
    Failure failure{kind_of(worst->outcome), worst->cause};
    for (const KafkaProducer::Report& report : reports) {
        if (report.outcome == worst->outcome) failure.suspects.push_back(report.index);
    }
    std::ranges::sort(failure.suspects);
    return failure;
}

WriteResult::Kind KafkaSink::kind_of(KafkaProducer::Outcome outcome) const {
    switch (outcome) {
        case KafkaProducer::Outcome::Stored:
            return WriteResult::Kind::Confirmed;
        case KafkaProducer::Outcome::BadTopic:
            return settings_.fixed_topic.empty() ? WriteResult::Kind::Unroutable
                                                 : WriteResult::Kind::Retry;
        case KafkaProducer::Outcome::BadRecord:
            return WriteResult::Kind::Refused;
        case KafkaProducer::Outcome::TooLarge:
            return WriteResult::Kind::TooLarge;
        case KafkaProducer::Outcome::Failed:
            return WriteResult::Kind::Failed;
        case KafkaProducer::Outcome::Aborted:
            break;
    }
    return WriteResult::Kind::Retry;
}

}  // namespace quorate::broker::connector
