package token

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// A delegation stands for its credential until that ends, for one piece of work, and never with a higher role.
func TestDelegation(t *testing.T) {
	type rig struct {
		*Keeper
		now   *clock.Fake
		token string
	}
	must := func(text string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	token := func(r rig) string { return r.token }
	session := func(r rig) string { return must(r.Session(r.token)) }
	for _, tt := range []struct {
		name       string
		credential func(rig) string
		then       func(r rig, credential string)
		want       Role
	}{
		{"a token", token, func(rig, string) {}, Submitter},
		{"an expired token", token, func(r rig, _ string) { r.now.Advance(48 * time.Hour) }, Anyone},
		{"a new token of the same name", token, func(r rig, _ string) {
			must("", r.Revoke("anna"))
			must(r.Create("anna", Admin, 0))
		}, Anyone},
		{"a promotion", token, func(r rig, _ string) { must(r.Rotate("anna", Admin, 0, time.Hour)) }, Submitter},
		{"a demotion", token, func(r rig, _ string) { must(r.Rotate("anna", Viewer, 0, time.Hour)) }, Viewer},
		{"a session", session, func(rig, string) {}, Submitter},
		{"a logout", session, func(r rig, credential string) { must("", r.LogOut(credential)) }, Anyone},
		{"a task that has ended", func(r rig) string { return r.Pass("anna", "t") }, func(r rig, _ string) {
			r.Runs = nil
		}, Anyone},
		{"the secret", func(r rig) string { return r.Secret }, func(rig, string) {}, Admin},
		{"a dropped secret", func(r rig) string { return r.Secret }, func(r rig, _ string) { r.Secret = "next" }, Anyone},
	} {
		r := rig{now: clock.NewFake(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC))}
		r.Keeper = &Keeper{Book: new(Book), Secret: "the secret", Clock: r.now, Runs: func(string) bool { return true }}
		r.Log = newLog(r.Book)
		r.token = must(r.Create("anna", Submitter, 24*time.Hour))
		credential := tt.credential(r)
		signed := must(r.Delegate(credential, "work"))
		body, _, _ := strings.Cut(signed, ".")
		text, _ := base64.RawURLEncoding.DecodeString(body)
		_, asCredential := r.Who(signed)
		_, forOtherWork := r.Delegator(signed, "other work")
		if asCredential == nil || forOtherWork == nil || strings.Contains(string(text), credential) {
			t.Errorf("%s: %s gives more than the work", tt.name, text)
		}
		tt.then(r, credential)
		if who, err := r.Delegator(signed, "work"); who.Role != tt.want || (err == nil) != (tt.want != Anyone) {
			t.Errorf("%s: got %v, %v, want the role %q", tt.name, who, err, tt.want)
		}
	}
}
