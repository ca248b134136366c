package token

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A session stands for its token until either ends, and for nothing else.
func TestSession(t *testing.T) {
	now := clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC))
	k := &Keeper{Book: new(Book), Secret: "the secret of the cluster", Clock: now}
	k.Log = newLog(k.Book)
	must := func(text string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	is := func(what, credential string, want Caller) {
		t.Helper()
		if got, err := k.Who(credential); got.Name != want.Name || got.Role != want.Role || (err == nil) != (want.Name != "") {
			t.Errorf("%s: got %v, %v, want %v", what, got, err, want)
		}
	}
	token := must(k.Create("anna", Viewer, 0))
	anna, admin := must(k.Session(token)), must(k.Session(k.Secret))
	is("the session of a token", anna, Caller{Name: "anna", Role: Viewer})
	is("the session of the secret", admin, Caller{Name: secretName, Role: Admin})

	adminText, _, _ := strings.Cut(admin, ".")
	_, annaSignature, _ := strings.Cut(anna, ".")
	is("the signature of another session", adminText+"."+annaSignature, Caller{})
	is("a pass as a session", sessionPrefix+k.sign(passPurpose, []byte(`{"expires_us":9000000000000000}`)), Caller{})
	if _, err := k.Session(anna); err == nil {
		t.Error("a session was renewed")
	}

	if err := k.Revoke("anna"); err != nil {
		t.Fatal(err)
	}
	must(k.Create("anna", Admin, 0))
	is("a revoked token whose name is used again", anna, Caller{})

	k.Secrets = func() []string { return []string{"the next secret"} }
	is("a retired secret", admin, Caller{})
	k.Secrets = nil
	now.Advance(SessionLifetime - time.Second)
	is("just before its end", admin, Caller{Name: secretName, Role: Admin})
	now.Advance(time.Second)
	is("at its end", admin, Caller{})
}
