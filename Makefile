# Targets of Weir. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -o pipefail -c
.DEFAULT_GOAL := help

GO        ?= go
DEMO_DIR  ?= ./demo-data
DIST_DIR  ?= dist
BENCH_DIR ?= bin/bench
TEST       = $(GO) run ./internal/testenv/run
# Packages that are tested at once. Many tests mostly wait, so this is more than the number of cores.
TEST_PACKAGES ?= $(shell echo $$((2 + $$(getconf _NPROCESSORS_ONLN))))
# These wait longest, so they start first.
WAITING   := ./cmd/weir ./sql ./node ./test/jobs ./test/manual ./test/faults ./web
EVERY_PACKAGE = -p $(TEST_PACKAGES) -parallel $(TEST_PACKAGES) $(WAITING) ./...
JOBS      := bronze baskets revenue
PACKS      = $(JOBS:%=$(BIN)/%.wj)
BIN       ?= bin
# Stack traces, profiles and plugins need no symbol table and no debug information. For a debugger: make LDFLAGS_GO=
# weir is still large, because a plugin may call any function.
LDFLAGS_GO ?= -s -w
SOURCES   := $(shell find . \( -name '.?*' -o -name testdata -o -name node_modules -o -name test-results -o -name '*-data' -o -path ./bin -o -path ./dist -o -path ./docs -o -path ./bench/results \) -prune \
	-o -type f \( -name '*.go' -o -name '*.[sch]' -o -name '*.html' -o -name '*.js' -o -name '*.css' -o -name '*.json' -o -name '*.py' -o -name '*.sql' -o -path './project/starter/*' \) \
	! -name '*_test.go' ! -name '* *' -print) go.mod go.sum Makefile

export CGO_ENABLED = 1
# One set of flags, so that the programs, their plugins and the tests share the build cache.
# pebblegozstd spares Pebble's C implementation of zstd, which Weir does not use and which is slow to compile.
# grpcnotrace spares gRPC's HTML templates, because of which the linker would keep all unused methods.
export GOFLAGS = -trimpath -tags=pebblegozstd,grpcnotrace -gcflags=all=-dwarf=false
ifeq ($(filter -w,$(LDFLAGS_GO)),)
GOFLAGS := $(filter-out -gcflags=%,$(GOFLAGS))
endif
export GO
# Test binaries load no plugins, and link much faster without support for them. See taskmanager/pack/goplugin.
export WEIR_TEST_TAGS = pebblegozstd,grpcnotrace,weir_noplugin

.PHONY: help build console packs demo lakehouse cluster dist test lint bench soak examples cover tidy ci clean tools

help: ## this list
	@grep -hE '^[a-z%-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-20s %s\n", $$1, $$2}'
	@sed -n 's/^part_\([a-z]*\)() { # /\1 /p' .ci/part | while read -r name text; do printf '  make %-20s %s\n' test-$$name "$$text"; done

tools:
	@command -v $(GO) >/dev/null || { echo "weir needs Go 1.27 to build: install it from your package manager or go.dev and put it on the PATH"; exit 1; }
	@command -v $${CC:-cc} >/dev/null || command -v gcc >/dev/null || { echo "weir needs a C compiler to build (Go plugins use cgo): install gcc or clang"; exit 1; }
	@echo 'int main(void) { return 0; }' | $$($(GO) env CC) -x c - -lstdc++ -o /dev/null || { echo "weir-sql links the C++ library (for DuckDB): install g++"; exit 1; }

build: tools bin/weir bin/weir-sql ## build bin/weir and bin/weir-sql (needs Go and a C compiler; only the first build is slow)

$(BIN)/weir $(BIN)/weir-sql: $(SOURCES)
	@deploy/gobuild.sh ./cmd/$(@F) $(BUILDFLAGS) -ldflags='$(LDFLAGS_GO)' -o $@
	@touch $@

$(PACKS): $(BIN)/%.wj: $(BIN)/weir
	@$(BIN)/weir build ./examples/retail/$* -o $@

$(BIN)/faults.wj: $(BIN)/weir
	@$(BIN)/weir build ./test/faults/job --name faults -o $@

$(BIN)/bad.wj: $(BIN)/weir
	@$(BIN)/weir build ./test/faults/bad -o $@

console: tools ## build web/console/dist after a change to the web console or to the API that it uses (needs Node)
	@deploy/console.sh build

# make console renames files that are already in SOURCES.
web/console/dist/%: ;

dist: tools ## a release archive with both programs, and its checksum, in dist/ (VERSION=v1.2.3 names it)
	@deploy/dist.sh "$(DIST_DIR)" $(VERSION)

packs: tools $(PACKS) ## build the example jobs as plugins

RETAIL  := examples/retail/project
DEMO_SQL = bin/weir sql --lake "$(DEMO_DIR)/lake"
demo: build ## run the retail project, with SQL views and a Go job, on a year of purchases
	cd $(RETAIL) && ../../../bin/weir lineage
	bin/weir dev --dir "$(DEMO_DIR)" --fresh --retail --until-done $(RETAIL)/sql/sales.sql $(RETAIL)/baskets $(DEMO_FLAGS)
	$(DEMO_SQL) "select * from gold.departments order by revenue desc limit 5"
	$(DEMO_SQL) "select reason, count(*) as baskets, sum(amount) as revenue from gold.baskets group by reason"
	@echo; echo "To keep the project running, with the web console: bin/weir dev $(RETAIL) --retail"

lakehouse: build ## a retail lakehouse with known answers, to look at (needs Python 3); also read by Spark after deploy/real/spark.sh
	@$(GO) run ./test/lakehouse $(if $(wildcard .real/spark/.pins),-spark deploy/real/spark.sh)

cluster: tools bin/weir ## three job managers, three task managers, a broker and an S3 server on loopback, running a job (3 min the first time)
	@deploy/cluster.sh start

test: build $(BIN)/faults.wj ## the tests of every package, and the built weir under kill -9 (needs Go and a C compiler)
	@$(TEST) $(if $(CI)$(FRESH),,-cached) -short $(EVERY_PACKAGE)

# The slower tests are divided into parts, which .ci/part defines.
PARTS := $(shell sed -n 's/^part_\([a-z]*\)().*/\1/p' .ci/part)
PART_TARGETS := $(PARTS:%=test-%) test-projects+sql+tables+releases
.PHONY: $(PART_TARGETS) test-all test-changed test-count parts

ifneq ($(filter-out quick normal full,$(SIZE)),)
ifneq ($(filter test-%,$(MAKECMDGOALS)),)
$(error SIZE is $(SIZE): it must be quick, normal or full)
endif
endif

$(PART_TARGETS): test-%: build
	@.ci/part $*

parts:
	@echo $(PARTS)

# These parts start first, because they are long, or because others have to wait for their servers.
FIRST   := projects pyspark databases kafka connectors releases random console faults spark
WORKERS ?= 4
test-all: build packs $(BIN)/faults.wj ## every part (hours); SIZE=quick or SIZE=full changes how much; run it again to resume
	@set -- $(FIRST) $(filter-out $(FIRST),$(PARTS)); WEIR_WORKERS=$(WORKERS) WEIR_BESIDE="$$*" .ci/parts --resume "$$@"

test-changed: export SIZE ?= quick
test-changed: ## make test, and the quick size of the parts that the changes since BASE=COMMIT concern; LIST=1 only names them
	@chosen=$$($(TEST) -changed "$$BASE") && { read -r parts; read -r packages || true; } <<<"$$chosen" && \
	$(if $(LIST),echo $$parts $(notdir $(wildcard bin/parts/failed/*)),$(MAKE) --no-print-directory test && WEIR_CHANGED=$$packages .ci/parts --and-failed $$parts)

test-count: ## the number of tests in make test and in each part
	@$(TEST) -count

lint: tools ## formatting, vet, staticcheck, ruff, mypy and the rules of test/lint
	@deploy/real/lint.sh

bench: build ## measure and rewrite the figures of docs/benchmarks.md, or only those of BENCH="state fleet"; it resumes
	@python3 bench/figures.py --dir "$(BENCH_DIR)" $(or $(BENCH),all)

soak: tools bin/weir ## a steady stream for SOAK (default 2h): memory, files and logs, a line a minute
	bin/weir bench soak --for $(or $(SOAK),2h)

examples: packs ## the examples' own tests, each job as a plugin, and what a job links (1 min after the build)
	$(GO) test ./examples/...
	$(GO) test ./test/jobs -run 'Examples$$|^Test(Bronze|DailyParquet|DailyFilesWithoutSchema|IncrementalAPI|PaidOrders|Registry|CountsAddUp|Feed.*)$$'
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
	rm -rf bin dist demo-data cluster-data

ci: ## the gate for every commit
	.ci/run
