#!/usr/bin/env bash
# minio.sh runs MinIO, an S3 server with STS and SSE-KMS, on 127.0.0.1 for tests. It needs micromamba.
#
#	minio.sh install          fetch it, once
#	minio.sh start [PORT]     start and wait until ready; prints the endpoint
#	minio.sh stop  [PORT]     stop
#	minio.sh status [PORT]    exit 0 if it runs
#	minio.sh wipe  [PORT]     stop and delete its data
#	minio.sh env   [PORT]     print what tests read, for eval
#
# PORT is 17082 if not given. The user base, with the key base-secret, may use the bucket company only through an
# assumed role, and write to it only with the KMS key lake.
SERVER=2025.01.20.14.49.07
CLIENT=2025.08.13.08.35.41

cmd=${1:-}
port=${2:-17082}
name=minio
process=minio
# shellcheck source=deploy/real/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

install() {
	conda minio-server=$SERVER
	conda minio-client=$CLIENT
}

spawn() {
	MINIO_ROOT_USER=testkey MINIO_ROOT_PASSWORD=testsecret MINIO_KMS_SECRET_KEY=lake:$(printf %032d 1 | base64) \
		MINIO_UPDATE=off MINIO_BROWSER=off nohup setsid "$real/minio-server-$SERVER/bin/minio" server --quiet \
		--address "127.0.0.1:$port" --certs-dir "$dir/certs" "$dir/data" >"$dir/log" 2>&1 8>&- </dev/null &
	echo $!
}

mc() {
	MC_HOST_own=http://testkey:testsecret@127.0.0.1:$port "$real/minio-client-$CLIENT/bin/mc" -q -C "$dir/mc" "$@" >>"$dir/log" 2>&1
}

ready() {
	curl -sf -o /dev/null "$endpoint/minio/health/cluster" || return
	cat >"$dir/policy.json" <<-POLICY
		{"Version": "2012-10-17", "Statement": [
		  {"Effect": "Allow", "Action": "s3:*", "Resource": "arn:aws:s3:::company*",
		   "Condition": {"StringEquals": {"aws:principaltype": "AssumedRole"}}},
		  {"Effect": "Deny", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::company*",
		   "Condition": {"StringNotEquals": {"s3:x-amz-server-side-encryption-aws-kms-key-id": "lake"}}}]}
	POLICY
	mc mb -p own/company && mc admin user add own base base-secret &&
		mc admin policy create own company "$dir/policy.json" && mc admin policy attach own company --user base
}

environment() { echo "export WEIR_MINIO=$endpoint"; }

serve
