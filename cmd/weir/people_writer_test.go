package main

import (
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
)

// A command that writes is bound by the role of its token, and needs no cluster without one.
func TestWriter(t *testing.T) {
	k := &token.Keeper{Book: new(token.Book), Secret: "the secret of the cluster"}
	k.Log = tokenLog{k.Book}
	server := serveMe(k)
	writer := func(token string) (catalog.Person, error) {
		at := &target.Target{Cluster: target.Cluster{Address: server.URL, Token: token}}
		return people.New(at, clock.Wall()).MeIfKnown(t.Context())
	}
	for _, role := range []token.Role{token.Viewer, token.Operator} {
		said, err := k.Create(string(role), role, 0)
		if err != nil {
			t.Fatal(err)
		}
		if who, err := writer(said); err != nil || who.Viewer != (role == token.Viewer) {
			t.Errorf("%s: %+v, %v", role, who, err)
		}
	}
	if _, err := writer("weir_revoked"); err == nil {
		t.Error("a token that the cluster refuses may write")
	}
	if who, err := writer(""); err != nil || who.Viewer {
		t.Errorf("without a token: %+v, %v", who, err)
	}
	server.Close()
	if who, err := writer("weir_any"); err != nil || who.Viewer {
		t.Errorf("without a cluster: %+v, %v", who, err)
	}
}
