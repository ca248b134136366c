package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestMistakesHaveTheirLines(t *testing.T) {
	for text, want := range map[string]string{
		"topcs: {}":                                               `2:1: there is no setting of a project named "topcs": did you mean "topics"?`,
		"parameters: {a: b}":                                      "2:13: this belongs to an environment",
		"topics: {a: {partitions: 0}}":                            `2:26: "0" is not a whole number`,
		"topics: {a: {retention: soon}}":                          `2:25: "soon" is not a duration`,
		"topics: {a b: }":                                         "2:10: \"a b\" is not the name of a topic",
		"topics: {a: , a: }":                                      "2:15: a is given twice",
		"topics: [a]":                                             "2:9: topics are names with a value each",
		"topics: {a: {sample: ../x}}":                             "2:22: \"../x\" is not within the project's folder",
		"tables: {a.b: {partition_by: day}}":                      "2:30: day is not one of the columns",
		"alerts: [{on: a, to: b}]":                                "2:10: this alert has no condition",
		"ignore: ['a/**/b']":                                      "2:10: \"a/**/b\" is not a pattern",
		"dialect: hive":                                           "2:10: the dialect of a project is spark, flink or duckdb",
		"ansi: false":                                             "2:7: only Spark's dialect has a mode without ANSI",
		"ansi: maybe":                                             "2:7: ansi must be true or false",
		"time_zone: Mars/Olympus":                                 "2:12: ",
		"environments: {prod: }":                                  "2:16: the environment prod has no cluster",
		"environments: {dev: {cluster: a}}":                       "2:16: the environment dev runs in weir dev",
		"environments: {dev: {topics: {a: }}}":                    `2:31: there is no topic of the project named "a"`,
		"environments: {dev: {connections: {ftp: }}}":             `2:36: there is no setting of connections named "ftp"`,
		"environments: {dev: , prod: {cluster: a, inherit: dev}}": "2:51: no environment can inherit from dev",
		"environments: {dev: &d {parameters: {}}, b: {cluster: a, <<: *d}}": "2:58: merge keys are not supported",
	} {
		if _, err := Parse("shop", []byte("project: shop\n"+text)); err == nil || !strings.HasPrefix(err.Error(), "shop/weir.yaml:"+want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestEnvironmentsInheritAllButTheCluster(t *testing.T) {
	c, err := Parse(".", []byte(`project: shop
topics: {orders: {retention: 1d12h}}
environments:
  staging:
    cluster: a:1
    parameters: {api: one, least: 1}
    connections: {postgres: {shop: {host: a, password: "secret:a"}}}
    jobs: {orders: {parallelism: 2, checkpoint_interval: 1m}}
  prod:
    inherit: staging
    cluster: [b:1, c:1]
    parameters: {api: two}
    connections: {postgres: {shop: {host: b}}}
    jobs: {orders: {parallelism: 8}}
`))
	if err != nil {
		t.Fatal(err)
	}
	staging, prod := c.Environments["staging"], c.Environments["prod"]
	if prod.Cluster != "b:1,c:1" || prod.Parameters["api"].Value != "two" || prod.Parameters["least"].Value != "1" || staging.Parameters["api"].Value != "one" {
		t.Errorf("got %+v and %+v", staging, prod)
	}
	if len(prod.Settings) != 1 || prod.Settings["connections.postgres.shop.host"] != "b" {
		t.Errorf("the password for one host reaches another: %v", prod.Settings)
	}
	if j := prod.Jobs["orders"]; j.Parallelism != 8 || j.CheckpointInterval != time.Minute || c.Topics[0].Config["retention.ms"] != "129600000" {
		t.Errorf("got %+v and %+v", j, c.Topics)
	}
	if _, err := c.Environment("prd"); err == nil || !strings.Contains(err.Error(), `did you mean "prod"`) {
		t.Error(err)
	}
}

func TestFindLooksUpward(t *testing.T) {
	top := t.TempDir()
	below := filepath.Join(top, "deploy", "conf")
	if err := os.MkdirAll(below, 0o755); err != nil {
		t.Fatal(err)
	}
	for dir, text := range map[string]string{top: "project: shop\n", below: "listen: 127.0.0.1:1\n"} { // the second configures a job manager
		if err := os.WriteFile(filepath.Join(dir, FileName), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if c, err := Find(below); err != nil || c.Dir != top {
		t.Errorf("got %v, %v", c, err)
	}
	if c, err := Find(t.TempDir()); c != nil || err != nil {
		t.Errorf("got %v, %v", c, err)
	}
}
