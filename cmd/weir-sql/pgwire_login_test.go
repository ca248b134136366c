package main_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/pgwire"
)

// Clients say a token as their password, over TLS alone where the server has it. Each has the rights
// that the token gives, and none once it is revoked.
func TestLogin(t *testing.T) {
	t.Parallel()
	var revoked atomic.Bool
	who := func(_ context.Context, token string) (catalog.Person, error) {
		name, ok := strings.CutPrefix(token, "weir_")
		if !ok || revoked.Load() && name == "anna" {
			return catalog.Person{}, errors.New("this token was revoked, or is of another cluster")
		}
		return catalog.Person{Name: name, Admin: name == "root"}, nil
	}
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	address := start(t, &pgwire.Server{Who: who, TLS: certified.TLS})
	enter := func(user, password, mode string) (*pgx.Conn, error) {
		return pgx.Connect(t.Context(), "postgres://"+user+":"+password+"@"+address+"/lake?sslmode="+mode)
	}
	for _, tt := range []struct{ password, mode, want string }{
		{"x", "require", "the password is a token of the cluster"}, {"weir_anna", "disable", "say sslmode=require"},
	} {
		if _, err := enter("anna", tt.password, tt.mode); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s, %s: %v, want %s", tt.password, tt.mode, err, tt.want)
		}
	}
	exec := func(c *pgx.Conn, text string) error {
		_, err := c.Exec(t.Context(), text)
		return err
	}
	root, err := enter("x", "weir_root", "require")
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close(t.Context())
	if err := exec(root, "create schema silver; create table silver.t as select 1 as a; grant modify on schema silver to anna"); err != nil {
		t.Fatal(err)
	}
	anna, err := enter("root", "weir_anna", "prefer") // the name says nothing
	if err != nil {
		t.Fatal(err)
	}
	defer anna.Close(t.Context())
	if err := exec(anna, "insert into silver.t values (2)"); err != nil {
		t.Error(err)
	}
	if err := exec(anna, "select * from silver.t"); err == nil || !strings.Contains(err.Error(), "anna has no right to select in database silver") || !strings.Contains(err.Error(), "42501") {
		t.Errorf("anna reads: %v", err)
	}
	expect(t, anna, "select current_user, has_table_privilege('silver.t', 'select'), has_table_privilege('silver.t', 'insert')", "anna|f|t")
	expect(t, root, "create schema gold; create table gold.t (a int); grant select on schema gold to anna")
	for _, text := range []string{"copy silver.t to stdout", "declare c cursor for select * from lake.silver.t", "drop table silver.t", "copy gold.t from stdin", "delete from gold.t"} {
		expect(t, anna, "rollback; begin; "+text, "error 42501")
	}
	expect(t, anna, "rollback")
	revoked.Store(true)
	if err := exec(anna, "select 1"); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("after her token was revoked: %v", err)
	}
}

// A token that is in use does not wait for a slow job manager, and still learns that it was revoked.
func TestTokenIsRenewedInBackground(t *testing.T) {
	t.Parallel()
	var questions atomic.Int64
	stalled, resume := context.WithCancel(t.Context())
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if questions.Add(1) == 1 {
			w.Write([]byte(`{"name": "anna"}`))
			return
		}
		<-stalled.Done()
		api.Errorf(api.Unauthenticated, "revoked").Write(w)
	}))
	defer manager.Close()
	defer resume()
	now := clock.NewFake(time.Unix(0, 0))
	cluster := people.New(&target.Target{Cluster: target.Cluster{Address: manager.URL}}, now)
	for _, pause := range []time.Duration{0, 3 * time.Second, 5 * time.Second} {
		now.Advance(pause)
		if who, err := cluster.Who(t.Context(), "token"); who.Name != "anna" || err != nil {
			t.Fatalf("got %v, %v", who, err)
		}
	}
	resume()
	testenv.Eventually(t, "the token to be refused", func() bool {
		_, err := cluster.Who(t.Context(), "token")
		return err != nil
	})
}

func TestRevocationEndsARunningStatement(t *testing.T) {
	testenv.Part(t, "random")
	var revoked atomic.Bool
	address := start(t, &pgwire.Server{Who: func(context.Context, string) (catalog.Person, error) {
		if revoked.Load() {
			return catalog.Person{}, errors.New("revoked")
		}
		return catalog.Person{Name: "anna"}, nil
	}})
	c, err := pgx.Connect(t.Context(), "postgres://anna:token@"+address+"/lake?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Patience)
	defer cancel()
	rows, err := c.Query(ctx, "select i, repeat('x', 1000) from range(1000000000000000) a(i)")
	if err != nil {
		t.Fatal(err)
	}
	for rows.Next() {
		revoked.Store(true)
	}
	if err := rows.Err(); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("the statement ended with %v", err)
	}
}
