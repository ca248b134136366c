# Targets of Weir. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
.DEFAULT_GOAL := help

GO        ?= go
DEMO_DIR  ?= ./demo-data
FUZZTIME  ?= 10s
BENCH_DIR ?= bin/bench
STORM     ?= 200,60,30
JOBS      := bronze baskets revenue
PACKS     := $(JOBS:%=bin/%.wj)
SOURCES   := $(shell git ls-files '*.go' '*.html' '*.json' go.mod go.sum 2>/dev/null)

export CGO_ENABLED = 1
export GOFLAGS = -trimpath # one build cache for the binary, its plugins and the tests

.PHONY: help build packs demo lakehouse cluster test race lint fuzz sim faults faults-cluster test-real test-interop bench soak examples cover tidy ci clean tools

help: ## this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-14s %s\n", $$1, $$2}'

tools:
	@command -v $(GO) >/dev/null || { echo "weir needs Go 1.26 to build: install it from your package manager or go.dev and put it on the PATH"; exit 1; }
	@command -v $${CC:-cc} >/dev/null || command -v gcc >/dev/null || { echo "weir needs a C compiler to build (Go plugins use cgo): install gcc or clang"; exit 1; }

build: tools bin/weir bin/weir-sql ## build bin/weir and bin/weir-sql (needs Go and a C compiler; 2 min the first time)

bin/weir bin/weir-sql: $(SOURCES)
	@mkdir -p bin
	$(GO) build -o $@ ./cmd/$(@F)

bin/%.wj: bin/weir $(SOURCES)
	@bin/weir build ./examples/retail/$* -o $@

packs: tools $(PACKS) ## build the example jobs as plugins

demo: packs ## run the retail jobs on real records in one process (90 s after the build)
	@bin/weir dev --dir "$(DEMO_DIR)" --fresh --retail --until-done $(PACKS)

lakehouse: build ## a whole retail lakehouse with known answers, to look at; also read by Spark after deploy/real/spark.sh (20 s after the build)
	@$(GO) run ./examples/lakehouse $(if $(wildcard .real/spark/.pins),-spark deploy/real/spark.sh)

cluster: tools bin/weir ## three job managers, three task managers, a broker and an S3 server on loopback, running a job (3 min the first time)
	@deploy/cluster.sh start

test: tools ## all tests of the tree (20 min on 2 cores; the outside readers join in if python3 is there)
	@deploy/real/py.sh || echo "SKIPPED: the checks by delta-rs and DuckDB: python3 with venv is missing"
	$(GO) test -timeout 30m ./...
	WEIR_STORM=6,2,1 WEIR_HISTORIES=1 $(GO) test -timeout 20m -count=1 -run 'Storm|Zombie|Linearizable' ./internal/faults # by itself: it has leases to keep

race: tools ## the concurrent packages under the race detector (12 min)
	$(GO) test -race -short -timeout 30m ./actors/... ./state/... ./stream/... ./jobmanager/... ./taskmanager/... ./local/... ./checkpoint/... \
		./connectors/... ./internal/clock/... ./internal/codec/... ./internal/control/... ./internal/objstore/... ./internal/minicluster/... ./internal/queue/... ./internal/broker/... ./internal/inbox/... ./cluster/... ./schedule/...
	$(GO) test -race -short -timeout 30m -run 'Race$$|Racing|BesideWriters|IdentityBeside|Stores$$|LogShapes' ./deltalake # what has goroutines there

lint: tools ## formatting, vet, staticcheck and the house's rules (2 min)
	@deploy/real/lint.sh

fuzz: tools ## every fuzz target for FUZZTIME (default 10s) each (7 min; what fails is kept under testdata/fuzz)
	@failed=; for p in $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n 1 dirname | sort -u); do \
		targets=$$($(GO) test -list '^Fuzz' $$p | grep '^Fuzz') || exit 1; \
		for f in $$targets; do echo "== $$p $$f"; $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime $(FUZZTIME) $$p || failed="$$failed $$p.$$f"; done; \
	done; test -z "$$failed" || { echo "failed:$$failed"; exit 1; }

sim: tools ## 20,000 seeds of the tier-1 simulation, how soon it finds planted bugs, all operators under kills, and one job run in 50 ways (20 min)
	WEIR_SIM_SEEDS=20000 $(GO) test -timeout 90m -run 'Simulation' -v ./internal/minicluster/...
	WEIR_STRESS_SEEDS=500 $(GO) test -timeout 60m -run 'SimulatedCluster' ./stream
	WEIR_WAYS=50 $(GO) test -timeout 60m -run 'EveryWay' -v ./local

faults: tools ## 100 kills of the Weir process, judged by delta-rs, DuckDB and a read_committed consumer (an hour)
	deploy/real/py.sh
	WEIR_NO_SKIP=1 WEIR_FAULTS=full $(GO) test -timeout 120m -count=1 -v ./internal/faults/...

faults-cluster: tools ## 200 kills, 60 zombies and 30 partitions of a cluster and its workers, judged by the same, and 50 histories of its API (27 min)
	deploy/real/py.sh
	$(GO) list -deps -test ./internal/faults/... ./cmd/weir >/dev/null # modules are fetched while there is a network
	WEIR_NO_SKIP=1 WEIR_STORM=$(STORM) WEIR_HISTORIES=50 deploy/real/netns.sh $(GO) test -timeout 300m -count=1 -v -run 'Storm|Zombie|Linearizable' ./internal/faults

SERVERS = kafka s3 gcs azure registry redis mqtt opensearch postgres mysql mariadb sftp
test-real: tools bin/weir ## the kills and the connectors on real brokers, databases, stores and other servers, killed too (needs java, mvn, python3, npm, micromamba; an hour)
	GOFLAGS= $(GO) test -timeout 60m -count=1 -run FirstScreen ./internal/pack # go install as most people have it
	for what in postgres mysql mariadb; do deploy/real/databases.sh bin/weir $$what || exit 1; done
	deploy/real/py.sh
	deploy/real/spark.sh
	for what in tail flume; do deploy/real/edge.sh $$what bin/weir || exit 1; done
	for what in rsyslog metastore trino; do deploy/real/$$what.sh bin/weir || exit 1; done
	WEIR_REAL=1 WEIR_SPARK=1 $(GO) test -timeout 90m -count=1 -v -run 'OnRealParts' ./internal/faults
	@for s in $(SERVERS); do deploy/real/$$s.sh start || exit; done
	for s in $(SERVERS); do eval "$$(deploy/real/$$s.sh env)"; done && \
		WEIR_KAFKA_SCRIPT=$(CURDIR)/deploy/real/kafka.sh $(GO) test -timeout 30m -count=1 ./connectors/kafka/driver ./connectors/files/driver ./connectors/postgres/driver ./connectors/mysql/driver ./connectors/delta/driver ./connectors/http/driver ./connectors/mqtt/driver ./connectors/redis/driver ./connectors/socket/driver ./deltalake/cloud ./internal/objstore/...; \
		code=$$?; for s in $(SERVERS); do deploy/real/$$s.sh stop; done; exit $$code

INTEROP ?= Histories|Spark
test-interop: tools ## 200 random histories written in turn by Weir, delta-rs and Spark (needs java, mvn, python3; an hour)
	deploy/real/py.sh
	deploy/real/spark.sh
	WEIR_NO_SKIP=1 WEIR_SPARK=$(CURDIR)/.real/spark WEIR_INTEROP_HISTORIES=$${WEIR_INTEROP_HISTORIES:-200} \
		$(GO) test -timeout 300m -count=1 -v -run '$(INTEROP)' ./deltalake

bench: tools bin/weir ## what README's figures come from, on a quiet machine, to BENCH_DIR (default bin/bench; 20 min)
	@mkdir -p $(BENCH_DIR)
	bin/weir bench nexmark -q all -o json | tee $(BENCH_DIR)/nexmark.json
	bin/weir bench mainjob -o json | tee $(BENCH_DIR)/mainjob.json
	bin/weir bench mainjob -w latency --guarantee none -o json | tee $(BENCH_DIR)/latency.json
	bin/weir bench state --state-budget 512MiB -o json | tee $(BENCH_DIR)/state.json
	bin/weir bench cluster -o json | tee $(BENCH_DIR)/cluster.json

soak: tools bin/weir ## a steady stream for SOAK (default 2h): memory, files and logs, a line a minute
	bin/weir bench soak --for $(or $(SOAK),2h)

examples: packs ## the examples' own tests, each job as a plugin, and what a job links (1 min after the build)
	$(GO) test ./examples/...
	@for j in $(JOBS); do bin/weir inspect pack bin/$$j.wj | head -1; done
	@echo "what the baskets job links besides std:"
	@$(GO) list -deps -f '{{if not .Standard}}{{.ImportPath}}{{end}}' ./examples/retail/baskets

cover: tools ## statements that the short tests reach, by package; bin/cover.html shows them (8 min)
	@mkdir -p bin
	$(GO) test -short -timeout 30m -coverprofile bin/cover.out ./...
	@$(GO) tool cover -html bin/cover.out -o bin/cover.html
	@$(GO) tool cover -func bin/cover.out | tail -1

tidy: tools ## go.mod, go.sum and formatting as they must be (seconds; fetches modules)
	$(GO) mod tidy
	gofmt -l -w $$(git ls-files '*.go')

clean: ## remove what the build made
	rm -rf bin demo-data cluster-data

ci: ## what .ci/run runs: lint, test, packs, race, 10 histories of test-interop (45 min, an hour the first time)
	.ci/run
