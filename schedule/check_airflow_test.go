package schedule

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestCheckAirflowSettings(t *testing.T) {
	const sdk = `"sdk":{"python":"p","file":"d.py"},`
	for text, want := range map[string]string{
		sdk + `"tasks":[]`: "",
		sdk + `"tasks":[{"name":"größe"},{"name":"-任务"}]`:                                               "",
		sdk + `"tasks":[{"name":"a","expand":{"min":[{"fixed":5000},{"fixed":1024}]}}]`:                 "",
		`"tasks":[{"name":"größe"}]`:                                                                    "use letters",
		sdk + `"tasks":[{"name":".."}]`:                                                                 "use letters",
		sdk + `"tasks":[{"name":"@callback"}]`:                                                          "use letters",
		`"sdk":{"python":"p","file":"../d.py"}`:                                                         "relative path",
		`"tasks":[{"name":"a","teardown":true}]`:                                                        "needs the Airflow package",
		sdk + `"tasks":[{"name":"a","expand":{"of":"a"}}]`:                                              "not an upstream task",
		sdk + `"tasks":[{"name":"a","expand":{"fixed":-1}}]`:                                            "not negative",
		sdk + `"tasks":[{"name":"a","mapped_group":"g"}]`:                                               "does not have",
		sdk + `"schedule":{"assets":{"all":[{}]}}`:                                                      "exactly one",
		sdk + `"schedule":{"once":true,"when":"@daily"}`:                                                "choose one",
		sdk + `"tasks":[{"name":"a","expand":{"product":[{"fixed":4294967296},{"fixed":4294967296}]}}]`: "more than 1024",
		sdk + `"mapped_groups":[{"name":"g","parent":"g"}],"tasks":[{"name":"a","mapped_group":"g"}]`:   "contain each other",
	} {
		d := DAG{Name: "d"}
		if err := json.Unmarshal([]byte("{"+text+"}"), &d); err != nil {
			t.Fatal(err)
		}
		if err := d.Check(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestCallbacksAreCodeThatNeedsASignature(t *testing.T) {
	d := DAG{Name: "d", Callbacks: Callbacks{Success: true}}
	if d.CheckSigner([]string{"key"}) == nil {
		t.Error("an unsigned callback may run")
	}
}
