#include "io/storage/snapshot_archive.h"

#include "base/check.h"
#include "crypto/openssl_ptr.h"
#include "io/storage/gzip_stream.h"

#include <openssl/evp.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <utility>

namespace nl::io {

namespace {

constexpr std::size_t kTarBlock = 512;
constexpr std::size_t kTarSizeOffset = 124;
constexpr std::size_t kTarSizeWidth = 12;
/// The octal size field ends here. Larger files use GNU tar's base-256 encoding.
constexpr std::uint64_t kTarOctalSizeLimit = std::uint64_t{8} << 30;
/// The limit for meta.json and SHA256SUMS, which are read into memory.
constexpr std::size_t kSmallMemberBytesMax = 64 << 20;

class StreamHash {
public:
    StreamHash() : context_(EVP_MD_CTX_new()) {
        const int status = EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr);
        NL_ASSERT(status == 1);
    }
    void add(BytesView data) { EVP_DigestUpdate(context_.get(), data.data(), data.size()); }
    Bytes finish() {
        Bytes hash(static_cast<std::size_t>(EVP_MD_CTX_size(context_.get())), '\0');
        EVP_DigestFinal_ex(context_.get(), reinterpret_cast<unsigned char*>(hash.data()), nullptr);
        return hash;
    }
    /// Finishes, and returns the line of SHA256SUMS for a file with this name.
    std::string checksum_line(std::string_view name) {
        std::string line;
        for (const char byte : finish()) {
            line += fmt::format("{:02x}", static_cast<unsigned char>(byte));
        }
        return fmt::format("{}  {}\n", line, name);
    }

private:
    crypto::OpensslPtr<EVP_MD_CTX> context_;
};

ByteSink append_to(Bytes& out) {
    return [&out](BytesView chunk) -> Result<void> {
        out += chunk;
        return {};
    };
}

/// As append_to, but fails when `out` would exceed `bytes_max`.
ByteSink append_within(Bytes& out, std::size_t bytes_max, const std::string& name) {
    return [&out, bytes_max, name](BytesView chunk) -> Result<void> {
        if (out.size() + chunk.size() > bytes_max) {
            return fail(
                ErrorCode::TooLarge,
                "\"{}\" in the snapshot file is larger than {} bytes",
                name,
                bytes_max
            );
        }
        out += chunk;
        return {};
    };
}

Result<void> discard_rest(const ByteSource& source) {
    return copy_stream(source, [](BytesView) { return Result<void>(); });
}

std::size_t tar_padding(std::uint64_t size) {
    return (kTarBlock - size % kTarBlock) % kTarBlock;
}

void put_octal(char* field, std::size_t width, std::uint64_t value) {
    const std::string text = fmt::format("{:0{}o}", value, width - 1);
    std::memcpy(field, text.data(), width - 1);
}

// The POSIX header (ustar) of a plain file.
Bytes tar_header(const std::string& name, std::uint64_t size) {
    Bytes head(kTarBlock, '\0');
    std::memcpy(head.data(), name.data(), name.size());
    put_octal(head.data() + 100, 8, 0600);
    put_octal(head.data() + 108, 8, 0);
    put_octal(head.data() + 116, 8, 0);
    if (size < kTarOctalSizeLimit) {
        put_octal(head.data() + kTarSizeOffset, kTarSizeWidth, size);
    } else {
        head[kTarSizeOffset] = '\x80';
        for (std::size_t i = 0; i < sizeof size; ++i) {
            head[kTarSizeOffset + kTarSizeWidth - 1 - i] = static_cast<char>(size >> (8 * i));
        }
    }
    put_octal(head.data() + 136, 12, 0);
    std::memset(head.data() + 148, ' ', 8);
    head[156] = '0';
    std::memcpy(head.data() + 257, "ustar\00000", 8);
    std::uint64_t sum = 0;
    for (const char c : head) {
        sum += static_cast<unsigned char>(c);
    }
    put_octal(head.data() + 148, 7, sum);
    return head;
}

std::uint64_t tar_size(BytesView head) {
    const BytesView field = head.substr(kTarSizeOffset, kTarSizeWidth);
    std::uint64_t value = 0;
    if (field.front() == '\x80') {
        for (const char c : field.substr(1)) {
            value = value << 8 | static_cast<unsigned char>(c);
        }
        return value;
    }
    for (const char c : field) {
        if (c < '0' || c > '7') {
            break;
        }
        value = value * 8 + static_cast<std::uint64_t>(c - '0');
    }
    return value;
}

/// Returns a source for the next `size` bytes of the tar stream, which it adds to `hash`.
ByteSource tar_member(GzipReader& tar, std::string name, std::uint64_t size, StreamHash& hash) {
    return [&tar, &hash, name = std::move(name), size](std::size_t max) mutable -> Result<Bytes> {
        NL_TRY(Bytes chunk, tar.read(std::min<std::uint64_t>(max, size)));
        if (chunk.empty() && size > 0 && max > 0) {
            return fail(ErrorCode::Corruption, "\"{}\" in the snapshot file is truncated", name);
        }
        size -= chunk.size();
        hash.add(chunk);
        return chunk;
    };
}

}  // namespace

Bytes gzip(BytesView data) {
    Bytes out;
    GzipWriter writer(append_to(out));
    const bool written = writer.write(data) && writer.finish();
    NL_ASSERT(written);
    return out;
}

Result<void> write_archive(
    BytesView meta,
    std::uint64_t state_size,
    const std::function<Result<void>(const ByteSink&)>& write_state,
    const ByteSink& out
) {
    GzipWriter tar(out);
    // Returns the member's line of SHA256SUMS.
    const auto put = [&](const std::string& name, std::uint64_t size, const auto& write
                     ) -> Result<std::string> {
        NL_TRY_VOID(tar.write(tar_header(name, size)));
        StreamHash hash;
        std::uint64_t written = 0;
        NL_TRY_VOID(write(ByteSink([&](BytesView chunk) {
            hash.add(chunk);
            written += chunk.size();
            return tar.write(chunk);
        })));
        if (written != size) {
            return fail(ErrorCode::Internal, "{} has {} bytes instead of {}", name, written, size);
        }
        NL_TRY_VOID(tar.write(Bytes(tar_padding(size), '\0')));
        return hash.checksum_line(name);
    };
    const auto put_text = [&](const std::string& name, BytesView text) {
        return put(name, text.size(), [&](const ByteSink& sink) { return sink(text); });
    };
    NL_TRY(const std::string meta_sum, put_text("meta.json", meta));
    NL_TRY(const std::string state_sum, put("state.bin", state_size, write_state));
    NL_TRY_VOID(put_text("SHA256SUMS", meta_sum + state_sum));
    NL_TRY_VOID(tar.write(Bytes(kTarBlock * 2, '\0')));
    return tar.finish();
}

Result<Bytes> read_archive(
    const ByteSource& in, const std::function<Result<void>(const ByteSource&)>& read_state
) {
    GzipReader tar(in);
    Bytes meta;
    Bytes sums;
    std::map<std::string, std::string> checksum_lines;
    while (true) {
        NL_TRY(const Bytes head, tar.read(kTarBlock));
        if (head.size() < kTarBlock || head.front() == '\0') {
            break;
        }
        if (head.substr(257, 5) != "ustar") {
            return fail(ErrorCode::InvalidArgument, "the snapshot file is not a tar archive");
        }
        const std::string name(head.data(), strnlen(head.data(), 100));
        const std::uint64_t size = tar_size(head);
        const bool is_known = (head[156] == '0' || head[156] == '\0') &&
                              (name == "meta.json" || name == "state.bin" || name == "SHA256SUMS");
        if (is_known && checksum_lines.contains(name)) {
            return fail(ErrorCode::InvalidArgument, "the snapshot file has \"{}\" twice", name);
        }
        StreamHash hash;
        const ByteSource content = tar_member(tar, name, size, hash);
        if (is_known && name == "state.bin") {
            NL_TRY_VOID(read_state(content));
        } else if (is_known) {
            Bytes& text = name == "meta.json" ? meta : sums;
            NL_TRY_VOID(copy_stream(content, append_within(text, kSmallMemberBytesMax, name)));
        }
        NL_TRY_VOID(discard_rest(content));
        NL_TRY_VOID(tar.read(tar_padding(size)));
        if (is_known) {
            checksum_lines[name] = hash.checksum_line(name);
        }
    }
    // gzip's own checksum comes last.
    NL_TRY_VOID(discard_rest(std::bind_front(&GzipReader::read, &tar)));
    for (const char* name : {"meta.json", "state.bin", "SHA256SUMS"}) {
        if (!checksum_lines.contains(name)) {
            return fail(ErrorCode::InvalidArgument, "the snapshot file has no \"{}\"", name);
        }
    }
    for (const char* name : {"meta.json", "state.bin"}) {
        if (!sums.contains(checksum_lines[name])) {
            return fail(
                ErrorCode::Corruption, "\"{}\" in the snapshot file does not match its hash", name
            );
        }
    }
    return meta;
}

Bytes pack_snapshot(const SnapshotArchive& archive) {
    Bytes out;
    const auto write_state = [&](const ByteSink& sink) { return sink(archive.state); };
    const auto written =
        write_archive(archive.meta, archive.state.size(), write_state, append_to(out));
    NL_ASSERT(written.has_value());
    return out;
}

Result<SnapshotArchive> unpack_snapshot(const ByteSource& in) {
    SnapshotArchive archive;
    const auto read_state = [&](const ByteSource& state) {
        return copy_stream(state, append_within(archive.state, kArchiveBytesMax, "state.bin"));
    };
    NL_TRY(archive.meta, read_archive(in, read_state));
    return archive;
}

Result<SnapshotArchive> unpack_snapshot(BytesView packed) {
    return unpack_snapshot(source_of(packed));
}

Result<std::string> snapshot_digest(const ByteSource& in) {
    StreamHash hash;
    NL_TRY_VOID(copy_stream(in, [&](BytesView chunk) {
        hash.add(chunk);
        return Result<void>();
    }));
    return "sha-256=" + base64_encode(hash.finish());
}

}  // namespace nl::io
