"""Exercises concurrent Delta table writers, Parquet reads with Polars, and Arrow's file system.

deltalake and polars use Rust's object_store, and pyarrow uses the AWS SDK for C++.
"""

import os
import sys
from concurrent.futures import ThreadPoolExecutor

import polars
import pyarrow
from deltalake import DeltaTable, write_deltalake
from pyarrow import fs

ENDPOINT = os.environ["ENDPOINT"]
# The optional cluster nodes across which the concurrent writers are spread.
ENDPOINTS = sys.argv[1:] or [ENDPOINT]
OPTIONS = {
    "aws_endpoint_url": ENDPOINT,
    "aws_access_key_id": "minioadmin",
    "aws_secret_access_key": "minioadmin",
    "aws_region": "us-east-1",
    "aws_allow_http": "true",
}
WRITERS = 4
ROWS = 100


def delta_table_with_several_writers() -> None:
    """Checks that no rows are lost. Each commit creates the next log file with If-None-Match."""
    table = "s3://tables/delta tables/sales 2026"

    def rows(writer: int) -> pyarrow.Table:
        return pyarrow.table({"writer": [writer] * ROWS, "row": list(range(ROWS))})

    def options(writer: int) -> dict[str, str]:
        return {**OPTIONS, "aws_endpoint_url": ENDPOINTS[writer % len(ENDPOINTS)]}

    write_deltalake(table, rows(0), storage_options=OPTIONS)
    with ThreadPoolExecutor(WRITERS) as pool:
        appends = [
            pool.submit(write_deltalake, table, rows(writer), mode="append", storage_options=options(writer))
            for writer in range(1, WRITERS + 1)
        ]
        for append in appends:
            append.result()
    found = DeltaTable(table, storage_options=OPTIONS)
    assert found.version() == WRITERS, found.version()
    assert found.to_pyarrow_table(engine="datafusion").num_rows == (WRITERS + 1) * ROWS


def parquet_by_pattern() -> None:
    """Reads by glob pattern, which lists a prefix that contains spaces."""
    for month in (1, 2):
        frame = polars.DataFrame({"month": [month] * ROWS, "row": list(range(ROWS))})
        frame.write_parquet(f"s3://tables/a b + c/month {month}.parquet", storage_options=OPTIONS)
    found = polars.scan_parquet("s3://tables/a b + c/month *.parquet", storage_options=OPTIONS)
    assert found.filter(polars.col("month") == 2).collect().height == ROWS


def arrow_file_system() -> None:
    scheme, host = ENDPOINT.split("://")
    s3 = fs.S3FileSystem(
        access_key="minioadmin",
        secret_key="minioadmin",
        region="us-east-1",
        scheme=scheme,
        endpoint_override=host,
        allow_bucket_creation=True,
        allow_bucket_deletion=True,
        connect_timeout=120,
        request_timeout=120,  # The default of 3 seconds is too short for a busy machine.
        tls_ca_file_path=os.environ.get("AWS_CA_BUNDLE"),
    )
    s3.create_dir("arrow")
    data = bytes(range(251)) * 60_000  # 15 MB: several parts
    with s3.open_output_stream("arrow/a folder/ü.bin") as out:
        out.write(data)
    with s3.open_input_file("arrow/a folder/ü.bin") as file:
        assert file.size() == len(data)
        assert file.read_at(5, 10_000_000) == data[10_000_000:10_000_005]
        assert file.read() == data
    listed = s3.get_file_info(fs.FileSelector("arrow", recursive=True))
    assert [info.path for info in listed if info.is_file] == ["arrow/a folder/ü.bin"], listed
    s3.copy_file("arrow/a folder/ü.bin", "arrow/copy.bin")
    s3.delete_dir("arrow/a folder")
    assert [info.path for info in s3.get_file_info(fs.FileSelector("arrow"))] == ["arrow/copy.bin"]
    s3.delete_dir("arrow")


delta_table_with_several_writers()
parquet_by_pattern()
arrow_file_system()
