package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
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
