#pragma once
// How servers talk to each other without gRPC: frames on a byte stream. A frame has a header of 16
// bytes, small fields of its type (`head`) and a body that nothing here looks into. Values without
// effects: bytes in, frames out. docs/formats/transport.md.

#include "base/bytes.h"
#include "base/error.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace nl::io::peer {

/// The first bytes of a connection; no HTTP/2 preface and no TLS record begins like this. The last
/// byte says what the connection is for. The answering side begins with the same ones.
inline constexpr std::string_view kMagic = "\xe4nlpeer";
inline constexpr std::size_t kPreambleBytes = kMagic.size() + 1;
enum class Purpose : char { Calls = 'c', Messages = 'm', Session = 'n' };
std::string preamble(Purpose purpose);

enum class FrameType : std::uint8_t {
    /// First in both directions: `Hello`.
    Hello = 1,
    /// In place of the answering Hello: `Ending`.
    Refusal = 2,
    /// One of Raft's; the channel is the connection's.
    Message = 3,
    /// Begins the call `id`: `CallHead`, the body is the request.
    Request = 4,
    /// Part of the answer to the call `id`: `AnswerHead`.
    Answer = 5,
    /// Ends the call `id`: `Ending`.
    End = 6,
    /// The caller no longer wants the answer to `id`.
    Cancel = 7,
    Ping = 8,
    Pong = 9,
};

/// Flags of an Answer: the body goes on in the next one of this call; the call ends well with it.
inline constexpr std::uint8_t kMoreFollows = 1;
inline constexpr std::uint8_t kLast = 2;

inline constexpr std::size_t kHeaderBytes = 16;
inline constexpr std::size_t kHeadBytesMax = 4096;
inline constexpr std::size_t kBodyBytesMax = 64 * 1024 * 1024;

struct PeerFrame {
    FrameType type{FrameType::Ping};
    std::uint8_t flags{0};
    std::uint64_t id{0};
    std::string head{};
    Bytes body{};

    friend bool operator==(const PeerFrame&, const PeerFrame&) = default;
};

/// Header and head of a frame whose body has `body_bytes`.
std::string encode_start(const PeerFrame& frame, std::size_t body_bytes, std::uint8_t flags);

/// Puts frames together from whatever pieces the socket gives.
class FrameReader {
public:
    /// Errors: Corruption for what is no frame; the connection is then of no more use.
    Result<void> feed(BytesView bytes, std::vector<PeerFrame>& out);
    /// What is still missing of a body: the socket may be read into it, which saves a copy.
    std::span<char> open_body();
    void body_filled(std::size_t bytes, std::vector<PeerFrame>& out);

private:
    Result<void> begin_frame();
    void end_frame(std::vector<PeerFrame>& out);

    std::array<char, kHeaderBytes> header_{};
    std::size_t header_have_{0};
    PeerFrame frame_;
    std::size_t head_want_{0};
    std::size_t body_have_{0};
};

// The fields of heads.

struct Hello {
    /// The highest version that the sender speaks; the answer holds the one that is spoken.
    std::uint32_t version{1};
    /// Of Messages: the sending server and env::Channel.
    std::uint64_t from{0};
    std::uint8_t channel{0};

    friend bool operator==(const Hello&, const Hello&) = default;
};
struct CallHead {
    std::string method;
    std::string proof;
};
struct AnswerHead {
    std::string kind;
    std::uint64_t id{0};
};
/// `error` is empty for a good end.
struct Ending {
    Result<void> result;
};

std::string encode_head(const Hello& hello);
std::string encode_head(const CallHead& call);
std::string encode_head(const AnswerHead& answer);
std::string encode_head(const Ending& ending);
// Errors: Corruption.
Result<Hello> decode_hello(BytesView head);
Result<CallHead> decode_call(BytesView head);
Result<AnswerHead> decode_answer(BytesView head);
Result<Ending> decode_ending(BytesView head);

}  // namespace nl::io::peer
