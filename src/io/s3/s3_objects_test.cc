// Tests the S3 client's retries, resumed downloads and checksums.
#include "io/s3/s3_objects.h"

#include "io/testing/scripted_server.h"

#include <gtest/gtest.h>

namespace nl::io {
namespace {

S3Objects client_of(const ScriptedServer& server, S3Options options = {}) {
    return S3Objects(
        [&server](const S3Request& request) -> Result<std::string> {
            return server.address() + "/" + request.object;
        },
        std::move(options)
    );
}

/// Sends "abc" and then closes the connection in the middle of the body.
ScriptedResponse broken_download() {
    return {"200 OK", "ETag: \"1\"\r\nTransfer-Encoding: chunked\r\n", "3\r\nabc\r\n"};
}

TEST(S3Objects, AnUploadHasAChecksum) {
    const ScriptedServer server({{"200 OK"}});
    ASSERT_TRUE(client_of(server).put("object", "abc"));
    // The digest of "abc" from RFC 1321.
    EXPECT_TRUE(server.requests().at(0).contains("content-md5: kAFQmDzST7DWlj99KOF/cg==\r\n"));
}

TEST(S3Objects, RetriesContinueUntilTheDeadline) {
    const ScriptedResponse busy{"503 Slow Down", "", "<Error><Code>SlowDown</Code></Error>"};
    const ScriptedServer server({busy, busy, busy, {"200 OK"}});
    EXPECT_FALSE(client_of(server, {.tries = 1, .retry_for = kS3RetryBriefly}).put("object", "a"));
    std::vector<int> waits;
    const auto note = [&](const Error& reason) { waits.push_back(reason.http_status); };
    EXPECT_TRUE(client_of(server, {.tries = 1, .on_wait = note}).put("object", "abc"));
    EXPECT_EQ(waits, std::vector{503});
}

TEST(S3Objects, ADenialIsNotRetriedAndNamesAWrongClock) {
    const ScriptedResponse denial{"403 Forbidden", "Date: Sat, 01 Jan 2000 00:00:00 GMT\r\n"};
    const ScriptedServer server({denial});
    const auto put = client_of(server).put("object", "abc");
    ASSERT_FALSE(put);
    EXPECT_EQ(put.error().code, ErrorCode::PermissionDenied);
    EXPECT_TRUE(put.error().message.ends_with("ahead of the store's")) << put.error().message;
    EXPECT_EQ(server.requests().size(), 1U);
}

TEST(S3Objects, AnUploadStartsOverIfItIsGoneAtItsCompletion) {
    const ScriptedResponse started{"200 OK", "", "<UploadId>1</UploadId>"};
    const ScriptedResponse part{"200 OK", "ETag: \"1\"\r\n"};
    for (const char* status : {"404 Not Found", "200 OK"}) {
        const ScriptedResponse gone{status, "", "<Error><Code>NoSuchUpload</Code></Error>"};
        const ScriptedServer server({started, part, gone, started, part, {"200 OK"}});
        EXPECT_TRUE(client_of(server).put_in_parts("object", "abc"));
        EXPECT_EQ(server.requests().size(), 6U);
    }
}

TEST(S3Objects, ABrokenDownloadResumes) {
    for (const ScriptedResponse& rest :
         {ScriptedResponse{
              "206 Partial Content", "ETag: \"1\"\r\nContent-Range: bytes 3-5/6\r\n", "def"
          },
          ScriptedResponse{"200 OK", "ETag: \"1\"\r\n", "abcdef"}}) {
        const ScriptedServer server({broken_download(), rest});
        EXPECT_EQ(client_of(server).get_text("object", 100).value_or("failed"), "abcdef");
        EXPECT_TRUE(server.requests().at(1).contains("Range: bytes=3-\r\n"));
    }
}

TEST(S3Objects, ADownloadDoesNotMixVersions) {
    const ScriptedServer server({broken_download(), {"200 OK", "ETag: \"2\"\r\n", "uvwxyz"}});
    const auto text = client_of(server).get_text("object", 100);
    ASSERT_FALSE(text);
    EXPECT_EQ(text.error().code, ErrorCode::Conflict);
}

}  // namespace
}  // namespace nl::io
