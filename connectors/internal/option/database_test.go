package option

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/secrettest"
	"github.com/weirstream/weir/stream/spi"
)

func TestDatabaseURL(t *testing.T) {
	const prefix = "connections.mysql.db.invalid."
	settings := map[string]string{secret.OptionName("in", "password"): "secret:key", prefix + "user": "of the cluster"}
	rotate := secrettest.Bind(t, settings, "first")
	set := Set{values: map[string]string{"url": "mysql://db.invalid/shop?ssl-mode=REQUIRED", "password": "first"}}
	name, own, err := set.In(spi.Env{Operator: "in", Settings: settings}).Database("mysql")
	rotate("second")
	got := strings.ReplaceAll(fmt.Sprint(secret.Current(own, prefix)), prefix, "")
	const want = "map[database:shop host:db.invalid password:second ssl-mode:REQUIRED]"
	if err != nil || name != "db.invalid" || got != want {
		t.Errorf("got %q, %s, %v", name, got, err)
	}
	for _, values := range []map[string]string{
		{"user": "ann"}, {"url": "mysql://h/d", "connection": "c"}, {"url": "postgres://h/d"}, {"url": "mysql://a:b@h/d"},
	} {
		if _, _, err := (Set{values: values}).Database("mysql"); err == nil {
			t.Errorf("%v is accepted", values)
		}
	}
}
