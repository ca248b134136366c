package driver

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/secret/secrettest"
)

func TestLoginFollowsRotation(t *testing.T) {
	settings := map[string]string{"connections.postgres.default.url": "secret:key"}
	rotate := secrettest.Bind(t, settings, "postgres://ann:first@db.test/shop")
	cfg, err := read(dataflow.Connector{Options: map[string]string{"tables": "orders"}}, settings, "job", "in")
	if err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]string{
		"postgres://bob:second@db.test/shop":   "bob second",
		"postgres://eve:third@other.test/shop": "ann first", // one server never gets the login of another
	} {
		rotate(url)
		if to := cfg.current(); to.User+" "+to.Password != want {
			t.Errorf("with %s: got %s %s", url, to.User, to.Password)
		}
	}
}
