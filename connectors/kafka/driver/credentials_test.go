package driver

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/secret/secrettest"
)

func TestLoginsFollowRotation(t *testing.T) {
	prefix := connectionPrefix("default")
	settings := map[string]string{
		prefix + "bootstrap.servers": "127.0.0.1:1", prefix + "sasl.username": "ann", prefix + "sasl.password": "secret:key",
		prefix + registryURL: "http://ann:${secret:key}@registry.test",
	}
	rotate := secrettest.Bind(t, settings, "first")
	for want, options := range map[string][]string{"second": nil, "first": {"sasl.password", "first", registryLogin, "ann:first"}} {
		rotate("first")
		cfg, err := readSource(source(options...), settings, "job", "in")
		if err != nil {
			t.Fatal(err)
		}
		mechanism, authorize := mechanismOf(t, cfg.props), basicLogin(cfg.props)
		rotate("second")
		if _, sent, err := mechanism.Authenticate(t.Context(), ""); err != nil || !strings.HasSuffix(string(sent), want) {
			t.Errorf("the broker gets %q, %v; want %s", sent, err, want)
		}
		req := httptest.NewRequest("GET", registryAddresses(cfg.props), nil)
		err = authorize(req)
		if _, sent, _ := req.BasicAuth(); err != nil || sent != want {
			t.Errorf("the registry gets %q, %v; want %s", sent, err, want)
		}
	}
}
