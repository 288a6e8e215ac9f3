// Plays the scenario of libraries.ts with the SDK for Java. Over HTTP, this SDK signs each chunk of a body.

import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.core.async.AsyncRequestBody;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.*;
import software.amazon.awssdk.services.s3.model.*;
import software.amazon.awssdk.services.s3.presigner.S3Presigner;

public class S3Steps {
    static final S3Client s3 = S3Client.create();
    static String bucket;

    public static void main(String[] args) throws Exception {
        bucket = args[0];
        s3.createBucket(r -> r.bucket(bucket));
        for (String key : List.of("e%2F", "dir/ü&<", "dir/sub/x", "a b+c"))
            s3.putObject(
                r -> r.bucket(bucket).key(key).contentType("text/plain").metadata(java.util.Map.of("owner", "ann")),
                RequestBody.fromString("0123456789"));
        say("names in pages of two", String.join("|", names()));
        say("prefixes", s3.listObjectsV2(r -> r.bucket(bucket).delimiter("/")).commonPrefixes().get(0).prefix());
        say("range", s3.getObjectAsBytes(r -> r.bucket(bucket).key("a b+c").range("bytes=2-5")).asUtf8String());
        var head = s3.headObject(r -> r.bucket(bucket).key("a b+c"));
        say("metadata", head.contentType() + " " + head.metadata().get("owner"));
        say("missing object", codeOf(() -> read("missing")));
        var x = RequestBody.fromString("x");
        say("second creation", codeOf(() -> s3.putObject(r -> r.bucket(bucket).key("a b+c").ifNoneMatch("*"), x)));

        byte[] large = new byte[11 << 20];
        for (int at = 0; at < large.length; at++) large[at] = (byte) (at % 251);
        try (var parts = S3AsyncClient.builder().multipartEnabled(true)
                .multipartConfiguration(c -> c.minimumPartSizeInBytes(5L << 20)).build()) {
            var put = parts.putObject(r -> r.bucket(bucket).key("large"), AsyncRequestBody.fromBytes(large));
            say("multipart", put.join().eTag().replace("\"", ""));
        }
        say("multipart is read back", Arrays.equals(read("large"), large));
        s3.copyObject(r -> r.sourceBucket(bucket).sourceKey("dir/ü&<").destinationBucket(bucket).destinationKey("copy"));
        say("copy", new String(read("copy")));

        var signed = S3Presigner.create().presignGetObject(
            p -> p.signatureDuration(Duration.ofMinutes(5)).getObjectRequest(r -> r.bucket(bucket).key("a b+c")));
        var got = (HttpURLConnection) signed.url().openConnection();
        say("presigned GET", got.getResponseCode() + " " + new String(got.getInputStream().readAllBytes()));
        var guessed = AwsBasicCredentials.create(System.getenv("AWS_ACCESS_KEY_ID"), "guessed");
        var stranger = S3Client.builder().credentialsProvider(() -> guessed).build();
        say("wrong secret", codeOf(() -> stranger.putObject(r -> r.bucket(bucket).key("stranger"), x)));
        var all = names().stream().map(key -> ObjectIdentifier.builder().key(key).build()).toList();
        s3.deleteObjects(r -> r.bucket(bucket).delete(d -> d.objects(all)));
        say("objects after deletion", names().size());
        s3.deleteBucket(r -> r.bucket(bucket));
    }

    static List<String> names() {
        return s3.listObjectsV2Paginator(r -> r.bucket(bucket).maxKeys(2)).contents().stream().map(S3Object::key).toList();
    }

    static byte[] read(String key) {
        return s3.getObjectAsBytes(r -> r.bucket(bucket).key(key).checksumMode(ChecksumMode.ENABLED)).asByteArray();
    }

    static String codeOf(Runnable call) {
        try {
            call.run();
            return "no error";
        } catch (S3Exception error) {
            return error.awsErrorDetails().errorCode();
        }
    }

    static void say(String step, Object result) {
        System.out.println(step + ": " + result);
    }
}
