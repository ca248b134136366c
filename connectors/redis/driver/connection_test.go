package driver

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream/spi"
)

// The user, the password and the database of a URL reach the server.
func TestLogin(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	url := testenv.Server(t, "redis", "WEIR_REDIS")
	as := func(login string) string { return strings.Replace(url, "//", "//"+login+"@", 1) }
	ask(t, url, "ACL", "SETUSER", "ann", "on", ">hush", "+client", "+select")
	defer ask(t, url, "ACL", "DELUSER", "ann")
	for address, want := range map[string]string{
		as("ann:hush"):        " user=ann ",
		as("ann:hush") + "/3": " db=3 ",
		as(":needless"):       " user=default ",
	} {
		if got := fmt.Sprint(ask(t, address, "CLIENT", "INFO")); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q in it", address, got, want)
		}
	}
	if err := clientOf(t, as("ann:wrong")).do(t.Context(), newCommand(1, "GET", "a")); !replyHas(err, "WRONGPASS") {
		t.Errorf("with a wrong password: %v", err)
	}
}

// A connection that the server closed while it was idle costs no failed call. A server that is gone got nothing.
func TestIdleConnectionIsReplaced(t *testing.T) {
	s, url := small(t)
	c := clientOf(t, url)
	defer c.close()
	for range 2 {
		if err := c.do(t.Context(), newCommand(1, "SET", "a", "1")); err != nil {
			t.Fatal(err)
		}
		s.hangUp()
		c.conns[c.address()].used -= pingAfter
	}
	s.close()
	if err := clientOf(t, url).do(t.Context(), newCommand(1, "GET", "a")); !errors.Is(err, spi.ErrNotSent) {
		t.Errorf("without a server: %v", err)
	}
}
