#pragma once
// Messages of the Domain Name System as a server needs them: reads questions, writes answers. Pure;
// bytes in, bytes out (RFC 1035; EDNS: RFC 6891; extended errors: RFC 8914). Reading never trusts a
// length and takes time in proportion to the message. Why not a library: docs/adr/0132-dns.md.

#include "base/bytes.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::dns {

/// Any 16-bit number may come from outside; these are the ones that mean something here.
enum class Type : std::uint16_t {
    A = 1,
    NS = 2,
    CNAME = 5,
    SOA = 6,
    PTR = 12,
    TXT = 16,
    AAAA = 28,
    SRV = 33,
    OPT = 41,
    IXFR = 251,
    AXFR = 252,
    ANY = 255,
};

enum class Code : std::uint8_t {
    NoError = 0,
    FormErr = 1,
    ServFail = 2,
    NXDomain = 3,
    NotImp = 4,
    Refused = 5,
    BadVers = 16,
};

/// Why an answer is as it is, told to those that speak EDNS; `dig` prints it.
enum class Reason : std::uint16_t {
    Other = 0,
    Stale = 3,
    NotReady = 14,
    Prohibited = 18,
    NoReachableAuthority = 22,
};
struct Explanation {
    Reason reason{};
    std::string text;
};

inline constexpr std::size_t kHeaderSize = 12;
inline constexpr std::size_t kMaxName = 255;
inline constexpr std::size_t kMaxLabel = 63;
/// What everybody takes over UDP, and what we send at most: larger packets are lost where they are
/// cut up (RFC 9715).
inline constexpr std::size_t kPlainUdpSize = 512;
inline constexpr std::size_t kMaxUdpSize = 1232;
inline constexpr std::size_t kMaxMessage = 65535;
/// Aliases that are followed for one question; services may name each other in a cycle.
inline constexpr int kMaxAliasHops = 8;

/// A question with its surroundings. Reused from message to message, so that reading one allocates
/// nothing.
struct Query {
    std::uint16_t id{};
    std::uint8_t opcode{};
    bool recursion_desired{};
    bool checking_disabled{};
    /// In lower case, labels parted by dots, no dot at the end. A byte that is not a letter, digit,
    /// '-', '_' or another printable character but '.' and '\' is written \DDD, so two different
    /// names never read alike.
    std::string name;
    Type type{};
    std::uint16_t class_{};
    /// The question as it came: an answer repeats it byte for byte, capitals and all.
    std::string question;
    struct Edns {
        std::uint16_t udp_size{};
        std::uint8_t version{};
        bool dnssec_ok{};
    };
    std::optional<Edns> edns;

    /// How large an answer over UDP may be.
    std::size_t udp_limit() const;
};

enum class ReadOutcome : std::uint8_t {
    Question,
    /// To be answered with NotImp or FormErr; id, opcode and flags are filled in.
    NotImplemented,
    NotOneQuestion,
    /// Not to be answered at all: no query, or cut short, or with lengths that do not fit.
    Malformed,
};
ReadOutcome read_query(BytesView message, Query& out);

/// Labels as a message holds them, from text as in Query::name; empty for what is no name (too
/// long, an empty label). The root is "" and gives one zero byte.
std::string name_bytes(std::string_view text);

/// One record of an answer. Built once and written often.
struct Record {
    /// Owner as name_bytes; empty: the question's name.
    std::string owner;
    Type type{};
    std::uint32_t ttl{};
    std::string data;
};

/// Writes an answer into a buffer that is reused. Order of calls: begin, records section by
/// section, finish.
class AnswerWriter {
public:
    enum class Section : std::uint8_t { Answer, Authority, Additional };

    /// `limit`: bytes in all; what finish() needs is kept free.
    void begin(const Query& query, std::size_t limit, const Explanation* explanation = nullptr);
    /// False if it does not fit, and then nothing was written. Sections in their order.
    bool add(Section section, const Record& record);
    bool add(
        Section section, std::string_view owner, Type type, std::uint32_t ttl, std::string_view data
    );
    void truncated() { truncated_ = true; }
    /// Whether the answer is ours to give, and whether the server also answers for others.
    void authoritative(bool is) { authoritative_ = is; }
    void recursion_available(bool is) { recursion_ = is; }
    BytesView finish(Code code);

private:
    void number16(std::size_t value);
    void number32(std::uint32_t value);

    std::string out_;
    std::size_t limit_{};
    std::uint16_t id_{};
    std::uint16_t flags_{};
    std::size_t counts_[3]{};
    bool has_question_{};
    bool edns_{};
    bool dnssec_ok_{};
    Explanation explanation_;
    std::size_t tail_{};
    bool truncated_{};
    bool authoritative_{};
    bool recursion_{};
};

// --- for those that pass messages on

std::uint16_t message_id(BytesView message);
void set_message_id(std::string& message, std::uint16_t id);
/// Whether `answer` answers `query`: its id, its question, and that it is an answer.
bool answers(BytesView answer, BytesView query);
Code answer_code(BytesView answer);
/// The records of that type in the answer section: time to live and data. What comes after
/// something that cannot be read is left out.
std::vector<std::pair<std::uint32_t, std::string_view>> read_records(BytesView answer, Type type);
/// A question of our own.
std::string make_query(std::string_view name, Type type);

}  // namespace nl::dns
