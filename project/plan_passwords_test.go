package project

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/project/config"
)

func TestPlainCredentials(t *testing.T) {
	p, err := load(t, "prod", files{
		config.FileName: projectFile + `environments:
  prod:
    cluster: a
    parameters: {db_password: canary}
    connections: {postgres: {a: {password: canary}, b: {password: "secret:b"}}}
  other: {cluster: b, connections: {postgres: {c: {password: canary}}}}`,
		"a.sql": `CREATE TABLE t (password STRING) WITH ('connector' = 'kafka', 'topic' = 'orders',
'properties.sasl.password' = 'canary');
CREATE TABLE u (id INT) WITH ('connector' = 'kafka', 'topic' = 'orders', 'properties.sasl.password' = '${db_password}');
CREATE MATERIALIZED VIEW v AS SELECT * FROM t, u WHERE password = 'x'`,
		"b.yaml": `flow: b
source: {kafka: {topic: orders, fields: {password: string}}}
sink: {http: {url: "http://ada:canary@localhost/in", bearer: "${env:TOKEN}"}}`,
	})
	if err != nil {
		t.Fatal(err)
	}
	const want = "connections.postgres.a.password (weir.yaml), db_password (a parameter), " +
		"properties.sasl.password (a.sql:2), url (b.yaml:3)"
	if got := strings.Join(p.plainCredentials(), ", "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
