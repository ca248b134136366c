# The parts of the two slower test tiers. Each is a target test-NAME that runs alone and installs what it needs.
# A Go test joins a part by calling testenv.Part. .ci/paths says which changes concern each part.

# Every commit runs these, after make lint and make test.
CI_PARTS := plugins faults-quick race compat postgres readers views projects python pyspark console-quick

# make test-all runs these, and CI runs one of them each day. Split a part before it takes 30 minutes.
ALL_PARTS := full-size race-rest scenarios faults-process faults-flows faults-nodes faults-projects storm disasters \
	upgrades releases install sim fuzz kafka databases cdc stores servers lineage hdfs real-kills edge metastore \
	kafka-3 interop tables speed spark spark-expressions erasure spark-statements sql-clients flink cookbook \
	pyspark-long airflow airflow-tasks airflow-states deploy kubernetes api console

FUZZTIME ?= 10s
STORM    ?= 100,30,15
PART      = $(TEST) -part $(@:test-%=%) -timeout 60m
SLOW_STORE := WEIR_STORE_LATENCY=30ms
WITH     := deploy/real/with.sh
SPARK     = deploy/real/spark.sh && WEIR_SPARK=$(CURDIR)/.real/spark
PYTEST    = python=$$(deploy/real/py.sh pyspark) && $$python -B -m pytest test/connect
AIRFLOW   = WEIR_AIRFLOW=$$(deploy/real/py.sh airflow) WEIR_AIRFLOW_OLDER=$$(deploy/real/py.sh airflow-3.2)

PART_TARGETS := $(addprefix test-,$(CI_PARTS) $(ALL_PARTS))
.PHONY: $(PART_TARGETS) test-all test-changed test-count ci-parts all-parts race sim fuzz faults faults-cluster test-real
$(PART_TARGETS): export WEIR_NO_SKIP = 1
$(PART_TARGETS): tools

test-all: ## everything that .ci/run does not run for each commit (hours); run it again to resume
	@.ci/parts --resume $(ALL_PARTS)

test-changed: ## the parts that the changes since BASE=COMMIT concern, and those that failed before; LIST=1 only names them
	@parts=$$($(TEST) -changed "$$BASE") && $(if $(LIST),echo $(notdir $(wildcard bin/parts/failed/*)),.ci/parts --and-failed) $$parts

test-count: ## the number of tests in make test and in each part
	@$(TEST) -count

# .ci/run runs these parts as one, so that their test binaries are linked once and their waits overlap.
TOGETHER := plugins+readers+views+projects+python
test-$(TOGETHER): build packs
	WEIR_NO_SKIP=1 $(PART) -p 3 -parallel 4

# Each line is a step of .ci/run. The last two run at the same time, because each needs less than one core.
ci-parts:
	@echo $(TOGETHER) $(filter-out $(subst +, ,$(TOGETHER)) postgres pyspark console-quick,$(CI_PARTS))
	@echo pyspark postgres
	@echo console-quick

all-parts:
	@echo $(ALL_PARTS)

# Parts of .ci/run

test-plugins: packs ## Go jobs are built as plugins, from this module and from outside
	$(PART)

test-faults-quick: $(BIN)/faults.wj ## the main fault tests at a small size, with their negative controls
	$(PART) -parallel 4

CONCURRENT := ./node/... ./state/... ./stream ./stream/internal/... ./stream/streamtest ./actors ./actors/channel ./actors/frame \
	./jobmanager/... ./taskmanager/... ./checkpoint/... ./connectors/... ./cluster/... ./schedule ./schedule/alert ./schedule/book \
	./schedule/runner ./internal/clock/... ./internal/control/... ./internal/objstore/... ./internal/queue/... ./broker/... \
	./internal/inbox/... ./sql/rangecache ./api ./web/... ./internal/memtune ./internal/child ./project/browse \
	./deltalake/cloud ./flow/flowjob ./internal/tablewatch ./sql/index
RACE_FLAGS := -race -tags invariants,$(WEIR_TEST_TAGS) -short
RACE = $(TEST) $(RACE_FLAGS) -timeout 30m
# These check sizes after many writes, which takes minutes under the race detector. test-race-rest runs them.
SIZE_TESTS := '^Test(UploadedBytes|ChainShrinks.*|TimersDoNotPileUp)$$'
test-race: ## the concurrent packages under the race detector, with the checks of the build tag invariants
	$(RACE) -p 3 -skip $(SIZE_TESTS) $(CONCURRENT)
	$(PART) $(RACE_FLAGS)
	$(RACE) -run 'Race$$|Racing|BesideWriters|IdentityBeside|Stores$$|LogShapes|ViewIsNeverHalfBuilt' ./deltalake ./test/jobs

test-compat: build ## programs and stored data of released versions still work, where ../shared/compat has the checks
	@export REAL_GO=$$(command -v $(GO)) TODAYS_GOFLAGS=$$GOFLAGS; for check in ../shared/compat/*/check.sh; do \
		if [ -e "$$check" ]; then PATH=$$PWD/.ci/same-flags:$$PATH bash "$$check" . || exit; \
		else echo "NOT RUN: ../shared/compat has no checks" | tee -a "$${WEIR_NOT_RUN:-/dev/null}"; fi; \
	done

# One package at a time, because both kill the server.
test-postgres: ## the PostgreSQL source and sink on a real server, and a few random histories of change data capture
	$(WITH) postgres -- $(PART) -p 1

test-readers: ## delta-rs, DuckDB and PyArrow check what Weir writes and computes
	$(PART)

test-views: ## random queries, Nexmark and TPC-H as materialized views, against DuckDB
	$(PART)

test-projects: build ## weir apply and weir dev for projects, on real processes
	$(PART) -parallel 3

test-python: ## Python functions in real processes
	$(PART)

test-pyspark: build ## Apache's PySpark client uses the Spark Connect server and weir run
	$(PART)
	$(PYTEST) -m 'not long'

test-console-quick: build ## the web console's types, lint and reproducible build, and its main tests in Chromium
	deploy/console.sh check
	deploy/console.sh test --project short

# Parts of make test-all

test-console: build ## all tests of the web console in Chromium, with axe on every view and a leader change, and its main tests in Firefox
	deploy/console.sh test --project short --project long --project firefox

test-full-size: build $(BIN)/faults.wj ## the tests of make test without -short: all their seeds and sizes, and their slow variants
	$(TEST) -timeout 30m $(EVERY_PACKAGE)
	$(PART)

test-race-rest: ## simulations and other mostly single-threaded packages under the race detector
	$(RACE) ./actors/subtask/... ./actors/internal/... ./stream/agg ./stream/pattern ./stream/spi/... ./formats ./formats/codec ./formats/jsoncodec ./test/minicluster/... \
		./schedule/airflow ./internal/calendar
	$(RACE) -run $(SIZE_TESTS) ./state ./stream/internal/kernel

test-scenarios: build $(BIN)/faults.wj ## the other tests with real processes: bad input, full disks, restores, the runbook
	$(PART)

test-disasters: $(BIN)/faults.wj ## 54 lost or outdated Raft logs and second clusters, judged by outside readers
	WEIR_FAULTS=full $(PART) -v
	$(SLOW_STORE) $(TEST) -timeout 30m -run '^TestDisasters$$' ./test/faults

test-faults-process: $(BIN)/faults.wj ## 170 kills of weir dev, judged by delta-rs, DuckDB and a read_committed consumer
	WEIR_FAULTS=full $(PART) -v

test-faults-flows: $(BIN)/faults.wj ## 130 kills of flows, and sinks that stall for ten minutes
	WEIR_FAULTS=full $(PART) -v

test-faults-nodes: $(BIN)/faults.wj ## kills of task managers, of job managers and of the retail jobs
	WEIR_FAULTS=full $(PART) -v
	$(SLOW_STORE) $(TEST) -part faults-quick -timeout 30m -parallel 4

EDITS = $(TEST) -timeout 30m -v -parallel 5 -run '^TestRandomEdits$$' ./test/jobs
test-faults-projects: build ## 50 kills during weir apply and rebuild, 100 under chained views on S3, and 30 edited projects
	WEIR_FAULTS=full $(WITH) s3 -- $(PART) -v
	WEIR_VIEW_SEEDS=3-22 $(EDITS)
	WEIR_VIEW_SEEDS=23-27 $(SLOW_STORE) $(EDITS)
	WEIR_VIEW_SEEDS=28-32 WEIR_EDIT_PROGRAM=$(abspath $(BIN))/weir $(WITH) postgres redis -- $(EDITS)

# It runs in a network namespace, so everything is fetched and built first.
OFFLINE = deploy/real/py.sh && $(GO) list -deps -test ./test/faults >/dev/null &&
test-storm: $(BIN)/faults.wj ## 100 kills, 30 zombies and 15 network partitions of a cluster, and 25 histories of its REST API
	$(OFFLINE) WEIR_STORM=$(STORM) WEIR_HISTORIES=$${WEIR_HISTORIES:-25} deploy/real/netns.sh $(PART) -v

test-upgrades: $(BIN)/faults.wj ## clusters, folders and packs of older commits go on under this one
	$(PART) -p 1

test-releases: build ## the golden files, examples and statements of released versions give the same results today
	$(PART) -v

test-install: ## go install as the README has it, the release archive, and static packs
	$(PART)

test-sim: ## 20,000 seeds of the simulated cluster, its planted bugs, and one job run in 50 ways
	WEIR_SIM_SEEDS=20000 $(TEST) -timeout 60m -run Simulation -v ./test/minicluster
	WEIR_STRESS_SEEDS=500 $(TEST) -timeout 60m -run SimulatedCluster ./stream
	WEIR_WAYS=50 $(TEST) -timeout 60m -run EveryWay ./node

test-fuzz: ## every fuzz target for FUZZTIME (default 10s); a failing input is kept under testdata/fuzz
	@failed=; for hit in $$(git grep -o '^func Fuzz[A-Za-z0-9_]*' -- '*_test.go' | sed 's/:func /:/'); do \
		p=$${hit%/*} f=$${hit#*:}; echo "== $$p $$f"; \
		GOGC=400 $(GO) test -vet=off -tags $(WEIR_TEST_TAGS) -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) ./$$p || failed="$$failed $$p.$$f"; \
	done; test -z "$$failed" || { echo "failed:$$failed"; exit 1; }

test-interop: ## 40 random histories written in turn by Weir, delta-rs and Spark
	$(SPARK) WEIR_INTEROP_SEED=$${WEIR_INTEROP_SEED:-1} WEIR_INTEROP_HISTORIES=$${WEIR_INTEROP_HISTORIES:-40} \
		$(TEST) -timeout 60m -v -run '^TestHistories$$' ./deltalake

test-spark: build ## Spark on Weir's tables and metastore, and the lakehouse example
	$(SPARK) $(PART)
	deploy/real/hive.sh bin/weir
	CI=true $(MAKE) lakehouse

test-spark-expressions: ## generated expressions and queries and those of pysail against real Spark, and TPC-DS from Spark's texts
	$(SPARK) WEIR_SPARK_TPCDS=$$(deploy/real/spark.sh tpcds) WEIR_PYSAIL=$$(deploy/real/spark.sh pysail) $(PART) -v

test-spark-statements: ## 500 generated write statements against real Spark with Delta
	$(SPARK) $(PART) -v

test-sql-clients: build ## PostgreSQL's drivers, data frame libraries, dbt and Superset use the SQL server
	deploy/real/sql-clients.sh bin/weir-sql

test-pyspark-long: build ## PySpark's doctests, random DataFrames beside real Spark, and streams under kills
	deploy/real/spark.sh
	$(WITH) postgres mysql s3 -- sh -c '$(PYTEST) -m long -v'

test-airflow: build ## real Airflow reads the same DAG files, and starts a job
	$(AIRFLOW) $(PART) -v
	deploy/real/airflow.sh bin/weir

test-airflow-tasks: ## two versions of the Airflow package run tasks, also with a real spark-submit
	$(SPARK) $(AIRFLOW) WEIR_AIRFLOW_2=$$(deploy/real/py.sh airflow-2) $(PART)

test-airflow-states: build ## random DAGs end in the same states as in real Airflow
	WEIR_AIRFLOW=$$(deploy/real/py.sh airflow) $(PART) -v

test-deploy: build packs ## Helm, Compose, systemd, Prometheus and make cluster
	deploy/real/deploy.sh bin/weir bin/baskets.wj
	$(PART)

test-kubernetes: build ## the Helm chart on a real API server, with its pods as processes, and the Dockerfile's build commands
	programs=$$(deploy/real/kubernetes.sh) && PATH=$$programs:$$PATH $(WITH) s3 -- $(PART) -v

# These packages also have tests that use a real server where there is one, and otherwise a fake.
test-kafka: ## the Kafka connector on Apache Kafka and a schema registry
	$(WITH) kafka registry -- $(TEST) -timeout 60m -run . -p 1 ./connectors/kafka/driver ./broker
	$(WITH) kafka registry -- $(TEST) -timeout 60m -run '^Test(RealClients|DefaultSinksOnRealKafka)$$' ./test/jobs
	$(TEST) -run '^TestAgainstFastavro$$' ./formats/avro
	$(WITH) registry -- $(TEST) -run '^TestSQLWritesExistingSchema$$' ./test/jobs

# The tests TestReal... start brokers of their own.
test-kafka-3: export KAFKA_VERSION = 3.9.1
test-kafka-3: $(BIN)/faults.wj ## the Kafka connector on Apache Kafka 3.9, with kills of Weir and the broker
	$(WITH) kafka registry -- $(TEST) -timeout 60m -run . -skip '^TestReal' ./connectors/kafka/driver
	$(WITH) kafka -- $(TEST) -run '^TestDefaultSinksOnRealKafka$$' ./test/jobs
	$(SPARK) $(TEST) -timeout 60m -run '^TestExactlyOnceOnRealParts$$' ./test/faults

test-stores: ## checkpoints and tables on S3, GCS and Azure servers
	GCS_BACKEND=memory $(WITH) s3 minio gcs azure -- $(PART)
	$(SLOW_STORE) $(TEST) -timeout 30m -run '^TestProjectsConvergeAfterKills$$' ./test/faults
	$(SLOW_STORE) $(TEST) -timeout 30m -short -run '^Test(EachVersionEquals|AQueryOfAppends|ViewIsNever|ViewsOfAJob)' ./test/jobs

test-hdfs: $(BIN)/faults.wj ## checkpoints and tables on HDFS, with Kerberos, failover and kills, also judged by Spark
	$(SPARK) $(WITH) hdfs -- $(PART) -v

test-servers: ## the connectors for Redis, MQTT, OpenSearch and SFTP on real servers
	$(WITH) redis mqtt opensearch sftp -- $(TEST) -timeout 60m -run . -skip '^Test(S3|FTP|HDFS|OthersReadTheFiles)$$' \
		./connectors/redis/driver ./connectors/mqtt/driver ./connectors/http/driver ./connectors/files/driver
	$(WITH) redis -- $(TEST) -run '^TestChangedInsertIntoRedis$$' ./test/jobs

# One package at a time, because one of them kills the servers.
test-databases: build ## MySQL and MariaDB connectors, and change data capture from all three databases under kills
	$(WITH) mysql mariadb -- $(PART) -p 1
	for database in postgres mysql mariadb; do deploy/real/databases.sh bin/weir $$database || exit; done

CDC = WEIR_CDC_HISTORIES=$${WEIR_CDC_HISTORIES:-70} WEIR_CDC_PARALLEL=$${WEIR_CDC_PARALLEL:-8}
test-cdc: build ## 70 random histories of change data capture from each of PostgreSQL, MySQL and MariaDB
	$(CDC) $(WITH) postgres mysql mariadb -- $(PART) -v

test-erasure: ## a person is erased from about 100 views and sinks, which are compared with DuckDB, and all files are searched
	$(WITH) postgres -- $(PART)

test-tables: build ## 40 random histories of jobs, SQL sessions and commands on the same tables, judged by delta-rs
	$(PART) -v -parallel 3

test-real-kills: $(BIN)/faults.wj ## kills of Weir and of each kind of real server, also judged by Spark
	$(SPARK) $(PART) -v

test-edge: build ## weir agent under kills, beside log rotation, Flume and rsyslog
	for what in tail flume; do deploy/real/edge.sh $$what bin/weir || exit; done
	$(WITH) kafka hdfs -- python3 deploy/real/flume_tiers.py bin/weir
	deploy/real/rsyslog.sh bin/weir

test-metastore: build ## the catalog with a real Hive Metastore and Trino
	deploy/real/metastore.sh bin/weir
	deploy/real/trino.sh bin/weir

test-api: build ## schemathesis sends 100 generated requests to each operation of the REST API
	deploy/real/api.sh bin/weir

test-flink: ## streaming SQL beside Apache Flink
	deploy/real/flink.sh install
	$(PART) -p 1

test-cookbook: ## the recipes of the Flink SQL Cookbook in the folder WEIR_FLINK_COOKBOOK, beside Apache Flink
	$(PART) -v

test-lineage: ## column lineage beside sqlglot, and OpenLineage events; WEIR_OPENLINEAGE_SPEC adds the JSON schemas
	$(PART) -v

test-speed: ## the comparisons with delta-rs and DuckDB, at a tenth of their size
	WEIR_DELTA_SPEED=1000000 WEIR_DELTA_LOG_SPEED=100000 WEIR_EXPR_SPEED=1000000 WEIR_DELTA_TINY=1000 $(PART) -p 1 -v

# Groups of parts

race: test-race test-race-rest
sim: test-sim
fuzz: test-fuzz
faults-cluster: test-storm

faults: ## all fault tests but those of test-storm, at full size
	@.ci/parts scenarios faults-process faults-flows faults-nodes faults-projects upgrades

test-real: ## all parts with real brokers, databases, stores and other servers
	@.ci/parts postgres kafka stores servers databases cdc real-kills edge metastore
