package main

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

func printed(args ...string) (string, error) {
	var out bytes.Buffer
	cmd := command()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	err := cmd.Execute()
	return out.String(), err
}

func TestEscapeFormulas(t *testing.T) {
	args := []string{"--lake", t.TempDir(), `select '=1+1' as "@a", -5 as b`}
	for flags, want := range map[string]string{"-o csv": "@a,b\n=1+1,-5\n", "-o csv --escape-formulas": "'@a,b\n'=1+1,-5\n"} {
		if got, err := printed(append(strings.Fields(flags), args...)...); got != want || err != nil {
			t.Errorf("%s: %q, %v; want %q", flags, got, err, want)
		}
	}
	if _, err := printed(append(args, "--escape-formulas")...); err == nil {
		t.Error("--escape-formulas is taken without -o csv")
	}
}

func TestLakeRefersToSecrets(t *testing.T) {
	dir, secrets := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(secrets, "where"), []byte("hideaway\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("WEIR_SECRETS", secrets)
	t.Setenv("WEIR_LAKE", filepath.Join(dir, "${secret:where}"))
	_, err := printed("create table t (a int); select * from missing")
	if err == nil || strings.Contains(err.Error(), "hideaway") {
		t.Errorf("the error of the second statement: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "hideaway", "t", "_delta_log")); err != nil {
		t.Error(err)
	}
	if _, err := printed("--lake", filepath.Join(dir, "${secret:none}"), "select 1"); err == nil || !strings.Contains(err.Error(), "--lake: secret:none") {
		t.Errorf("a missing secret: %v", err)
	}
}

// A command holds a user whom the cluster knows to the same rule as a server does.
func TestAnAnalystsCommandReadsOnlyWithAGrant(t *testing.T) {
	var refusals atomic.Int32
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		role := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if role == "foreign" {
			refusals.Add(1)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"name": %q, "role": %[1]q, "known": true}`, role)
	}))
	defer cluster.Close()
	lake, outside := t.TempDir(), t.TempDir()
	as := func(role, text string) (string, error) {
		return printed("--lake", lake, "--job-manager", cluster.URL, "--token", role, "-o", "csv", text)
	}
	own := "delta.`" + outside + "`"
	_, err := as("admin", "create table open.t as select 1 as n; create table gold.t as select 2 as n;"+
		"create table "+own+" as select 3 as n; grant select on gold.t to analyst, viewer")
	if err != nil {
		t.Fatal(err)
	}
	for _, role := range []string{"analyst", "viewer"} {
		for _, text := range []string{"from open.t", "describe history open.t", "from delta.`" + lake + "/open/t`"} {
			if got, err := as(role, text); err == nil || !strings.Contains(err.Error(), "has the role "+role) {
				t.Errorf("%s, %s: %q, %v", role, text, got, err)
			}
		}
	}
	csv := filepath.Join(t.TempDir(), "own.csv")
	if err := os.WriteFile(csv, []byte("n\n4\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range [][3]string{
		{"analyst", "from gold.t", "2"},
		{"analyst", "select current_user as n", "analyst"},
		{"analyst", "from " + own, "3"},
		{"analyst", "from '" + csv + "'", "4"},
		{"analyst", "create temp table mine as select 5 as n; from mine", "5"},
		{"analyst", "select string_agg(table_schema) as n from information_schema.tables", "gold"},
		{"operator", "from open.t", "1"},
		{"foreign", "from open.t; from open.t", "1"},
	} {
		if got, err := as(tt[0], tt[1]); err != nil || !strings.HasSuffix(got, "n\n"+tt[2]+"\n") {
			t.Errorf("%s, %s: %q, %v", tt[0], tt[1], got, err)
		}
	}
	if n := refusals.Load(); n != 1 {
		t.Errorf("a cluster that does not know the user was asked %d times", n)
	}
}
