// The expected signatures were computed with botocore 1.43.
#include "pkg/backup/store/signature.h"

#include "pkg/backup/store/fixture_test.h"

namespace kdb::store {
namespace {

TEST(Signature, SortsHeadersByTheirNames) {
  const Credentials credentials{"id", "secret", "token"};
  const HttpRequest request{
      .method = "PUT",
      .url = "https://localhost:443/b/p%20q/a",
      .headers = {"x-amz-server-side-encryption-aws-kms-key-id: alias/k",
                  "x-amz-server-side-encryption: aws:kms", "Content-Type: application/octet-stream",
                  ContentHashHeader("abc")},
      .credentials = &credentials,
      .region = "eu-west-1"};
  EXPECT_EQ(SignedHeaders(request, 1000).back(),
            "Authorization: AWS4-HMAC-SHA256 Credential=id/19700101/eu-west-1/s3/aws4_request, "
            "SignedHeaders=content-type;host;x-amz-content-sha256;x-amz-date;x-amz-security-token;"
            "x-amz-server-side-encryption;x-amz-server-side-encryption-aws-kms-key-id, "
            "Signature=2f498de1a036303c6eaf4a44fc09acdc1c5fa94ff88d85a3d7057b286e1c1452");
}

TEST(Signature, CoversThePortAndTheQuery) {
  const Credentials credentials{"id", "secret"};
  const HttpRequest request{.method = "GET",
                            .url = "http://localhost:9000/b/?list-type=2&prefix=a%2F",
                            .headers = {ContentHashHeader("")},
                            .credentials = &credentials,
                            .region = "eu-west-1"};
  EXPECT_THAT(SignedHeaders(request, 1000).back(),
              HasSubstr("c3df00dc777104ad84a51a4d269830669dcba3d697c5ce85ae77311e70a16f3d"));
}

}  // namespace
}  // namespace kdb::store
