package sql

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What a query answers is what a table or file made of it holds: no sum is rounded, and a UUID
// stays readable.
func TestExactTypes(t *testing.T) {
	t.Parallel()
	const query = "select sum(9007199254740993::bigint) s, [1::hugeint] l, {'uuid': uuid '8a9b1f9e-6f0a-4f0e-9a53-0d3a5c1b2e4f'} as \"a b\", uuid '8a9b1f9e-6f0a-4f0e-9a53-0d3a5c1b2e4f' u"
	const want = "9007199254740993|[1]|map[uuid:8a9b1f9e-6f0a-4f0e-9a53-0d3a5c1b2e4f]|8a9b1f9e-6f0a-4f0e-9a53-0d3a5c1b2e4f"
	s := begin(t, Options{Lake: t.TempDir()})
	if got := strings.Join(ask(t, s, "create table t.s as "+query+"; select * from t.s; select column_type from (describe t.s)"), " "); got !=
		"t.s is at version 0 "+want+` DECIMAL(38,0) DECIMAL(38,0)[] STRUCT(uuid VARCHAR) VARCHAR` {
		t.Error(got)
	}
	var file bytes.Buffer
	ask(t, begin(t, Options{Lake: t.TempDir(), Parquet: &file}), query)
	name := filepath.Join(t.TempDir(), "x.parquet")
	if err := os.WriteFile(name, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(ask(t, s, "select * from '"+name+"'"), " "); got != want {
		t.Error(got)
	}
}
