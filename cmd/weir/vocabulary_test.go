package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli/clitest"
	"github.com/weirstream/weir/cmd/weir/query"
	"github.com/weirstream/weir/node"
)

const isServer, isOwnCluster = "it is a server, and prints only a log", "its flags configure the cluster that it starts"

var exceptions = clitest.Exceptions{
	NoJSON: map[string]string{
		"weir dev": isServer, "weir agent": isServer, "weir jobmanager": isServer, "weir taskmanager": isServer, "weir broker": isServer,
		"weir catalog serve": isServer, "weir catalog follow": isServer,
		"weir build":        "-o has always named the file to write, so it has --json",
		"weir flow import":  "-o has always named the folder to write, and its result is YAML",
		"weir topic create": "it prints nothing", "weir topic delete": "it prints nothing",
		"weir sql --follow": "its rows are the changelog that the job's own sink prints",
	},
	NoEnv: map[string]string{
		"weir dev": isOwnCluster, "weir agent": isOwnCluster, "weir jobmanager": isOwnCluster, "weir bench": isOwnCluster,
		"weir taskmanager": "its --job-manager is the address at which nodes join",
	},
}

func TestVocabulary(t *testing.T) {
	for _, misfit := range append(clitest.Misfits("weir", root(), exceptions), clitest.Misfits("weir sql --follow", query.FollowCommand(), exceptions)...) {
		t.Error(misfit)
	}
	stray := &cobra.Command{Use: "stray TABLE [-- KEY=VALUE ...]"}
	stray.Flags().String("lake", "", "")
	stray.Flags().Duration("wait", time.Second, "")
	if got := clitest.Misfits("weir stray", stray, exceptions); len(got) != 5 {
		t.Errorf("a command that breaks five rules has these misfits: %q", got)
	}
}

func TestTableNames(t *testing.T) {
	inFolder(t, map[string]string{"a.jsonl": `{"id": "apple"}`, "b.jsonl": `{"id": "berry"}`, "shop/weir.yaml": "project: shop\n", "shop/flows/x": ""})
	expectLines(t, [][2]string{
		{"table create my.rows --from a.jsonl", ""}, // without a lake it is a path, as it always was
		{"table show ./my.rows", "apple"},
		{"table create my.rows --from b.jsonl --lake shop/weir-data/lake", ""},
		{"table show shop/weir-data/lake/my/rows", "berry"},
		{"!table show my.rows --env prod", "there is no weir.yaml"},
	})
	t.Setenv("WEIR_LAKE", "shop/weir-data/lake")
	expectLines(t, [][2]string{{"table show my.rows", "apple"}}) // the folder that exists
	t.Setenv("WEIR_LAKE", "")
	t.Chdir("shop/flows")
	expectLines(t, [][2]string{
		{"table show my.rows", "berry"},
		{"table show my/rows --env dev", "berry"},
		{"inspect delta my.rows -o json", "id"},
		{"catalog list", "shop/weir-data/lake/my/rows"},
		{"!table show my.rowz", "my/rowz"},
	})
}

func TestKindsOfFiles(t *testing.T) {
	inFolder(t, map[string]string{
		"flow.yaml": `flow: f
parameters: {least: 5, wait: 1d}
source: {kafka: {topic: a, fields: {n: long}}}
steps: [{where: "n >= :least"}, {limit: {rows: 100000000, per: "${wait}"}, name: slow}]
sink: {kafka: b}
tests: [{name: small, given: [{n: 1}, {n: 7}], expect: [{n: 7}]}]
`,
		"dag.yaml":   "dag: nightly\nschedule: every 1d\nparameters: {word: tea}\ntasks:\n  a: {shell: \"true\"}\n",
		"bad.yaml":   "dag: nightly\ntasks:\n  a: {shel: ls}\n",
		"script.sql": "DELETE FROM t WHERE day = :day;\nSELECT 1;\n",
		"bad.sql":    "SELECT 1;\nUPDATE t;\n",
		"odd.sql":    "SELEC 1;\n",
		"job/job.go": "package job\n",
		"pass/x.go":  "package job\n", "pass/x_test.go": "package job\n",
		"fail/x.go": "package job\n", "fail/x_test.go": "package job\n",
		"bin/go":       "#!/bin/sh\necho \"go $*\"\ntest \"${PWD##*/}\" = pass\n",
		"bin/weir-sql": "#!/bin/sh\necho \"weir-sql $*\"\ncat\n",
	})
	bin, err := filepath.Abs("bin")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	expectLines(t, [][2]string{
		{"build flow.yaml -o flow.wj --json", `"kind": "flow"`},
		{"check flow.yaml flow.wj dag.yaml script.sql", "flow.yaml is valid\nflow.wj is valid\ndag.yaml is valid\nscript.sql is valid\n"},
		{"!check bad.yaml bad.sql -o json", `"file": "bad.sql"`},
		{"!check bad.yaml", "bad.yaml:3:7:"},
		{"!check bad.sql", "bad.sql:2:9:"},
		{"check odd.sql", "warning: odd.sql:1:1:"},
		{"!check flow.yaml --param wait=soon", "want a duration"},
		{"check flow.yaml --param lest=1", `no file has a parameter "lest"`},
		{"test flow.yaml flow.wj", "ok    small\nok    small\n"},
		{"!test flow.yaml --param least=1 -o json", `"status": "failed"`},
		{"!test flow.yaml --day 2026-01-31", "--day applies to the run of a DAG"},
		{"!test dag.yaml --conf 7", "--conf"},
		{"test .", "ok    small"},
		{"!test script.sql", "a batch script cannot have any"},
		{"!test job", "_test.go"},
		{"test pass", "ok    pass"},
		{"!test fail", "FAIL  fail\n      go test ."},
		{"explain flow.wj --param wait=2d --plan", "48h"},
		{"explain flow.yaml --plan -- wait=3d", "72h"},
		{"explain dag.yaml", "nightly: every 24h"},
		{"explain dag.yaml -o json", `"dag": "nightly"`},
		{"explain script.sql --lake l --param day=1", "line 2: SELECT 1\nweir-sql --lake=l --param=day=1\nEXPLAIN SELECT 1"},
		{"run script.sql --param a=1 -- b=2", "weir-sql --param=a=1 --param=b=2 --output=table --file=script.sql"},
		{"!run script.sql --fresh", "--fresh does not apply to script.sql"},
		{"!run dag.yaml -p 2", "--parallelism does not apply to dag.yaml"},
	})
}

// weir run submits a DAG and starts a run with the parameters, on the cluster of the project's environment.
func TestRunDAGInEnvironment(t *testing.T) {
	c := startRig(t, node.Options{}).export()
	inFolder(t, map[string]string{
		"weir.yaml": "project: shop\nexternal: gold.carts\nenvironments: {prod: {cluster: '" + c.server.Listener.Addr().String() + "'}}\n",
		"dag.yaml":  "dag: nightly\nparameters: {word: tea}\ntasks:\n  a: {wait: {table: gold.carts}}\n",
	})
	expectLines(t, [][2]string{
		{"run dag.yaml --env prod --param word=milk", "the DAG nightly is submitted"},
		{"dag runs nightly last --env prod -o json", `"kind": "manual"`},
		{"!run dag.yaml --env prod --param wrd=milk", "--param wrd: no job or DAG of the project has that parameter"},
		{"!dag list --env prd", `did you mean "prod"`},
	})
}
