package main

import (
	"os"
	"path/filepath"
	"testing"
)

// fakeSQL puts a shell script on the PATH as weir-sql.
func fakeSQL(t *testing.T, script string) {
	bin := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(bin, "weir-sql"), []byte("#!/bin/sh\n"+script+"\n"), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

// printArguments is a script that prints each argument on a line.
const printArguments = `for a; do echo "$a"; done`

// A rule about single rows is refused with the way to write it.
func TestRuleAnswers(t *testing.T) {
	fakeSQL(t, `printf %s "$ROWS"`)
	t.Setenv("ROWS", `{"r0":true}`+"\n")
	expectOutput(t, "task expect orders rule", "holds rule")
	for _, rows := range []string{"", `{"r0":true}` + "\n" + `{"r0":false}` + "\n"} {
		t.Setenv("ROWS", rows)
		expectOutput(t, "!task expect orders rule", "count_if(")
	}
}
