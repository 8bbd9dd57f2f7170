#include "io/s3/s3_answer.h"

#include <gtest/gtest.h>

#include <string>

namespace nl::io {
namespace {

using request::Answered;

std::string error(const std::string& code, const std::string& more = "") {
    return "<?xml version=\"1.0\"?><Error><Code>" + code + "</Code><Message>why</Message>" + more +
           "</Error>";
}

TEST(S3Answer, EachIsSortedAsAmazonDocumentsIt) {
    const struct {
        int status;
        std::string body;
        std::string header;
        Answered answered;
        std::string region;
    } cases[] = {
        {200, "<ListBucketResult/>", "", Answered::Done, ""},
        {204, "", "eu-west-1", Answered::Done, ""},
        {200, error("InternalError"), "", Answered::Away, ""},
        {301, error("PermanentRedirect"), "eu-west-1", Answered::Refused, "eu-west-1"},
        {301,
         error("PermanentRedirect", "<Endpoint>b.s3.eu-west-3.amazonaws.com</Endpoint>"),
         "",
         Answered::Refused,
         "eu-west-3"},
        {301,
         error("PermanentRedirect", "<Endpoint>b.s3-eu-west-1.amazonaws.com</Endpoint>"),
         "",
         Answered::Refused,
         "eu-west-1"},
        {301,
         error("PermanentRedirect", "<Endpoint>b.s3.amazonaws.com</Endpoint>"),
         "",
         Answered::Refused,
         ""},
        {301, "", "eu-west-1", Answered::Refused, "eu-west-1"},
        {301, "", "evil.example/", Answered::Refused, ""},
        {400,
         error("AuthorizationHeaderMalformed", "<Region>af-south-1</Region>"),
         "",
         Answered::Refused,
         "af-south-1"},
        {400,
         error("IllegalLocationConstraintException"),
         "af-south-1",
         Answered::Refused,
         "af-south-1"},
        {400, error("InvalidArgument"), "eu-west-1", Answered::Wrong, ""},
        {400, error("ExpiredToken"), "", Answered::Refused, ""},
        {400, error("RequestTimeout"), "", Answered::Away, ""},
        {403, error("AccessDenied"), "eu-west-1", Answered::Refused, ""},
        {404, error("NoSuchKey"), "", Answered::Refused, ""},
        {409, error("OperationAborted"), "", Answered::Away, ""},
        {409, error("BucketNotEmpty"), "", Answered::Refused, ""},
        {500, error("InternalError"), "", Answered::Away, ""},
        {501, error("NotImplemented"), "", Answered::Refused, ""},
        {503, error("SlowDown"), "", Answered::TooMuch, ""},
        {503, "", "", Answered::Away, ""},
    };
    for (const auto& one : cases) {
        const S3Answer got = read_s3_answer(one.status, one.body, one.header);
        EXPECT_EQ(got.answered, one.answered) << one.status << one.body;
        EXPECT_EQ(got.region, one.region) << one.status << one.body;
    }
    EXPECT_EQ(read_s3_answer(404, error("NoSuchKey"), "").code, "NoSuchKey");
    EXPECT_EQ(read_s3_answer(404, error("NoSuchKey"), "").message, "why");
}

}  // namespace
}  // namespace nl::io
