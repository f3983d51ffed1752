# Run with `pytest with_pytest.py`. The Python package of zs3 provides the fixture `zs3`.


def test_an_upload_is_retried(zs3):
    zs3.client.create_bucket(Bucket="uploads")
    zs3.inject("SlowDown", operation="PutObject", times=1)

    zs3.client.put_object(Bucket="uploads", Key="hello.txt", Body=b"hello")

    assert [request.status for request in zs3.requests() if request.key] == [503, 200]
    assert zs3.client.get_object(Bucket="uploads", Key="hello.txt")["Body"].read() == b"hello"
