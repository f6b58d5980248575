#include "broker/frontend/sparkplug/certificate_reader.h"

#include <utility>

#include "broker/frontend/sparkplug/stored_topics.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {
namespace {

constexpr LoopTime kCertificatePatience{5'000};  // outlasts a fail-over
constexpr LoopTime kCertificateAskAgain{500};
constexpr LoopTime kFirstRenewal{1'000};
constexpr LoopTime kLaterRenewals{30'000};
constexpr LoopTime kShardSilence{60'000};
constexpr std::size_t kUnawaitedQueriesMax = 256;
constexpr std::size_t kSentQueriesPerShardMax = 4;  // an answer may be as large as any birth

std::string birth_topic_of(const sparkplug::Topic& data) {
    std::string topic = std::string(data.prefix).append(sparkplug::kNamespace);
    topic.append(data.group).append(data.device.empty() ? "/NBIRTH/" : "/DBIRTH/");
    topic.append(data.edge_node);
    if (!data.device.empty()) topic.append("/").append(data.device);
    return topic;
}

}  // namespace

bool CertificateReader::awaits(const Client& client, const sparkplug::Topic& topic,
                               std::string_view payload) {
    if (BirthCache::Loan* loan = births_.loan(client.key(), topic)) {
        if (loan->query != 0) return loan->awaited;
        return loop_.now >= loan->renew_at && begin(client, topic, loan);
    }
    return !births_.has(client.key(), topic) && sparkplug::needs_birth(payload) &&
           begin(client, topic, nullptr);
}

// Starts a query for the certificate. Returns true if the message has to wait for the answer.
bool CertificateReader::begin(const Client& client, const sparkplug::Topic& topic,
                              BirthCache::Loan* loan) {
    Query query{client.key(), birth_topic_of(topic), {}, loop_.now + kCertificatePatience};
    const std::string certificate =
        stored_certificate_topic(loop_.options.tenants.get(), query.birth_topic);
    if (certificate.size() > UINT16_MAX) return false;
    query.shard = cluster::shard_of_topic(certificate, loop_.port->layout());
    const auto silent = silent_until_.find(query.shard);
    const bool awaited =
        loan == nullptr && (silent == silent_until_.end() || loop_.now >= silent->second);
    if (!awaited && queries_.size() >= kUnawaitedQueriesMax) return false;
    const BirthCache::Loan asked{next_token_++, awaited};
    if (loan != nullptr) {
        *loan = asked;
    } else if (!births_.lend(client.key(), topic, {}, asked)) {
        return false;
    }
    queries_.emplace(asked.query, std::move(query));
    // This iteration's work() may be over, if it resumed this message. The next sends the query.
    loop_.wakeup();
    return awaited;
}

void CertificateReader::on_page(const cluster::RetainedPage& page) {
    const auto found = queries_.find(page.token);
    if (found == queries_.end() || page.full) return;  // work() repeats a failed read.
    silent_until_.erase(found->second.shard);
    std::string_view certificate;
    if (!page.messages.empty()) {
        if (const auto message = mqtt::decode_message(page.messages.front().text()))
            certificate = message->payload;
    }
    finish(found->first, found->second, &certificate);
    queries_.erase(found);
}

void CertificateReader::finish(uint64_t token, const Query& query,
                               const std::string_view* certificate) {
    // Set even if the loan is gone: a reload may have emptied the cache while a message waited.
    released_ = true;
    const auto topic = parse_stored_sparkplug(loop_.options.tenants.get(), query.birth_topic);
    BirthCache::Loan* loan = topic ? births_.loan(query.who, *topic) : nullptr;
    if (!topic || loan == nullptr || loan->query != token) return;
    // An awaited read may have overtaken the latest certificate, so it is repeated soon.
    const bool settled = certificate != nullptr && !loan->awaited;
    const BirthCache::Loan next{0, false, loop_.now + (settled ? kLaterRenewals : kFirstRenewal)};
    *loan = next;
    if (certificate == nullptr || births_.lend(query.who, *topic, *certificate, next)) return;
    // If the certificate does not fit, an empty loan stays, or each message would wait again.
    (void)births_.lend(query.who, *topic, {}, next);
}

void CertificateReader::ask(uint64_t token, Query& query) {
    cluster::RetainedQuery asked;
    asked.token = token;
    asked.filter = stored_certificate_topic(loop_.options.tenants.get(), query.birth_topic);
    asked.at.shard = query.shard;
    asked.room = 1;
    loop_.port->retained(asked);
    query.ask_at = loop_.now + kCertificateAskAgain;
}

bool CertificateReader::work() {
    std::map<ShardId, std::size_t> sent;
    for (auto at = queries_.begin(); at != queries_.end();) {
        Query& query = at->second;
        if (loop_.now >= query.deadline) {
            if (query.ask_at != LoopTime{0}) silent_until_[query.shard] = loop_.now + kShardSilence;
            finish(at->first, query, nullptr);
            at = queries_.erase(at);
            continue;
        }
        if (++sent[query.shard] <= kSentQueriesPerShardMax && loop_.now >= query.ask_at)
            ask(at->first, query);
        ++at;
    }
    return std::exchange(released_, false);
}

}  // namespace quorate::broker
