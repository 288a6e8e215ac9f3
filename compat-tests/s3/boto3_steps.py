"""Plays the scenario of libraries.ts with boto3, and adds versions and presigned uploads."""
import http.client
import io
import sys
from urllib.parse import urlsplit

import boto3
from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError

bucket = sys.argv[1]
s3 = boto3.client("s3")


def say(step, *results):
    print(f"{step}:", *results)


def code_of(call, **arguments):
    try:
        call(Bucket=bucket, **arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "no error"


def read(key, **arguments):
    return s3.get_object(Bucket=bucket, Key=key, **arguments)["Body"].read().decode()


def names():
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, PaginationConfig={"PageSize": 2})
    return [entry["Key"] for page in pages for entry in page.get("Contents", [])]


def send(method, url, body=None):
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.netloc)
    connection.request(method, f"{parts.path}?{parts.query}", body)
    response = connection.getresponse()
    return response.status, response.read().decode() if response.status == 200 else response.reason


s3.create_bucket(Bucket=bucket)
for key in ["e%2F", "dir/ü&<", "dir/sub/x", "a b+c"]:
    s3.put_object(Bucket=bucket, Key=key, Body=b"0123456789", ContentType="text/plain", Metadata={"owner": "ann"})
say("names in pages of two", "|".join(names()))
say("prefixes", *[one["Prefix"] for one in s3.list_objects(Bucket=bucket, Delimiter="/")["CommonPrefixes"]])
say("range", read("a b+c", Range="bytes=2-5"))
head = s3.head_object(Bucket=bucket, Key="a b+c")
say("metadata", head["ContentType"], head["Metadata"].get("owner"))
say("missing object", code_of(s3.get_object, Key="missing"))
say("second creation", code_of(s3.put_object, Key="a b+c", Body=b"x", IfNoneMatch="*"))

large, back = (bytes(range(251)) * 46_000)[: 11 << 20], io.BytesIO()
parts = TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
s3.upload_fileobj(io.BytesIO(large), bucket, "large", Config=parts)
say("multipart", s3.head_object(Bucket=bucket, Key="large")["ETag"].strip('"'))
s3.download_fileobj(bucket, "large", back, Config=parts)
say("multipart is read back", str(back.getvalue() == large).lower())
s3.copy_object(Bucket=bucket, Key="copy", CopySource={"Bucket": bucket, "Key": "dir/ü&<"})
say("copy", read("copy"))

url = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a b+c"})
say("signature of presigned URLs", "V2" if "AWSAccessKeyId=" in url else "V4")
say("presigned GET", *send("GET", url))
say("changed presigned URL", send("GET", url.replace("a%20b%2Bc", "copy"))[0])
url = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "put"})
say("presigned PUT", send("PUT", url, b"sent")[0], read("put"))

stranger = boto3.client("s3", aws_access_key_id=boto3.Session().get_credentials().access_key, aws_secret_access_key="x")
say("wrong secret", code_of(stranger.put_object, Key="stranger", Body=b"x"))
s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in names()]})
say("objects after deletion", len(names()))

s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
first, _ = [s3.put_object(Bucket=bucket, Key="v", Body=body)["VersionId"] for body in [b"first", b"second"]]
say("versions", *[read("v", VersionId=one["VersionId"]) for one in s3.list_object_versions(Bucket=bucket)["Versions"]])
s3.delete_object(Bucket=bucket, Key="v")
say("after a delete marker", code_of(s3.get_object, Key="v"), read("v", VersionId=first))
boto3.resource("s3").Bucket(bucket).object_versions.delete()
s3.delete_bucket(Bucket=bucket)
