"""Prints the lines of each basket in gold/baskets, as delta-rs reads them from S3.

usage: trial.py TABLE, an s3:// URL with the server and its keys
"""
import collections
import json
import os
import sys
import urllib.parse

import deltalake

url = urllib.parse.urlsplit(sys.argv[1])
said = dict(urllib.parse.parse_qsl(url.query))
table = deltalake.DeltaTable(f"s3://{url.netloc}{url.path}", storage_options={
    "AWS_ENDPOINT_URL": said["endpoint"], "AWS_REGION": said["region"], "AWS_ALLOW_HTTP": "true",
    "AWS_ACCESS_KEY_ID": said["access_key"], "AWS_SECRET_ACCESS_KEY": said["secret_key"]})
lines: collections.Counter[str] = collections.Counter()
for row in table.to_pyarrow_table().to_pylist():
    if row["lines"]:  # a checkout behind a basket that was left alone has none
        lines[f"{row['household_id']}/{row['basket_id']}"] += row["lines"]
print(json.dumps(lines), flush=True)
os._exit(0)  # the threads of delta-rs may abort an interpreter that ends in order
