package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A mistake on the command line is told in one sentence with what was meant.
func TestUsage(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		args string
		want string
	}{
		{"lsit", `weir has no command "lsit": did you mean list?`},
		{"lsit --foo", `weir has no command "lsit": did you mean list?`},
		{"xyzzyplugh", `weir has no command "xyzzyplugh": weir --help lists them`},
		{"table optimise x", `weir table has no command "optimise": did you mean optimize?`},
		{"inspect manifset x", `weir inspect has no command "manifset": did you mean manifest?`},
		{"bench mainjobs", `weir bench has no command "mainjobs": did you mean mainjob?`},
		{"build x.yaml --fix", "--fix applies to Go jobs, and x.yaml is a flow"},
		{"run x --paralelism 2", "weir run has no flag --paralelism: did you mean --parallelism?"},
		{"build --fixx x", "weir build has no flag --fixx: did you mean --fix?"},
		{"--versoin", "weir has no flag --versoin"},
		{"run x -p two", `weir run: --parallelism "two": want a number`},
		{"run x -d=maybe", `weir run: --detached "maybe": must be true or false`},
		{"run x --checkpoint-interval 5", `weir run: --checkpoint-interval "5": want a time with its unit, such as 5s`},
		{"run x --checkpoint-interval soon", `weir run: --checkpoint-interval "soon": want a time such as 10s`},
		{"dev --state-budget 5GB", `weir dev: --state-budget "5GB": want a size such as 512MiB or 1GiB`},
		{"dev --keep-jobs 0", "--keep-jobs 0: at least one ended job is kept; -1 keeps all"},
		{"cancel", "an argument is missing: write weir cancel JOB"},
		{"list x y", "there are too many arguments: write weir list"},
		{"list -o xml", `--output "xml": want table or json`},
		{"version -o xml", `--output "xml": want table or json`},
		{"run /nowhere/x", "there is no file or folder /nowhere/x: name a flow (.yaml), an SQL job (.sql), a pack (.wj) or the folder of a job"},
		{"list --job-manager 127.0.0.1:1", "127.0.0.1:1 (connection refused): start a local cluster with weir dev"},
		{"plan x", "weir plan: name the job or pipeline to compare with in --against"},
		{"list --job-manager a b:1", "too many arguments: write weir list"},
	} {
		_, _, err := weir(t, strings.Fields(tt.args)...)
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("weir %s: error %v, want one sentence with %q", tt.args, err, tt.want)
		}
	}
}

// What a job manager refuses, and what is no job manager, is told in one sentence.
func TestClientRefusals(t *testing.T) {
	t.Parallel()
	answers := map[string]func(http.ResponseWriter){
		"refusal": func(w http.ResponseWriter) {
			w.WriteHeader(404)
			_ = json.NewEncoder(w).Encode(map[string][]string{"errors": {"no such job"}})
		},
		"page":   func(w http.ResponseWriter) { _, _ = w.Write([]byte("<html>")) },
		"error":  func(w http.ResponseWriter) { w.WriteHeader(502) },
		"broken": func(w http.ResponseWriter) { w.Header().Set("Content-Length", "100"); _, _ = w.Write([]byte("{")) },
		"gone":   func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
		"any":    func(w http.ResponseWriter) { _, _ = w.Write([]byte("{}")) },
	}
	now := ""
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if now == "gone" && r.Method == http.MethodGet {
			answers["any"](w)
		} else {
			answers[now](w)
		}
	}))
	defer s.Close()
	addr := strings.TrimPrefix(s.URL, "http://")
	for what, want := range map[string]string{"refusal": "no such job", "page": "does not answer as a job manager does", "error": "answers 502 Bad Gateway: is a job manager there?", "broken": "broke off its answer"} {
		now = what
		for _, verb := range [][]string{{"list"}, {"info", "a/b"}, {"cancel", "x"}, {"stop", "x"}, {"savepoint", "x"}, {"savepoint", "x", "--dispose", "3"}, {"checkpoint", "x"}, {"rescale", "x", "-p", "2"}} {
			out, _, err := weir(t, append(verb, "--job-manager", addr, "-o", "json")...)
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") || out != "" {
				t.Errorf("%s, %v: error %v, printed %q, want one sentence with %q", what, verb, err, out, want)
			}
		}
	}
	now = "gone"
	if _, _, err := weir(t, "rescale", "x", "-p", "2", "--job-manager", addr); err == nil || !strings.Contains(err.Error(), "may or may not have done it") {
		t.Errorf("a job manager that dies meanwhile: error %v", err)
	}
	now = "any"
	if _, _, err := weir(t, "rescale", "x", "--job-manager", addr); err == nil || !strings.Contains(err.Error(), "as in weir rescale x -p 4") {
		t.Errorf("rescale without a number: %v", err)
	}
	if _, _, err := weir(t, "rescale", "x", "-p", "0", "--job-manager", addr); err == nil || !strings.Contains(err.Error(), "weir rescale: --parallelism 0: want at least 1") {
		t.Errorf("rescale without a parallelism: error %v", err)
	}
}

func TestHelpShowsTheMainPathFirst(t *testing.T) {
	t.Parallel()
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z]+)  +(.*)$`).FindAllStringSubmatch(expectOutput(t, "--help"), -1) {
		if m[2] == "" || slices.Contains(listed, m[1]) {
			t.Errorf("%s is listed twice, or is no command", m[1])
		}
		listed = append(listed, m[1])
	}
	if got := strings.Join(listed, " "); !strings.HasPrefix(got, "init dev sql check test apply status ") {
		t.Errorf("the help lists %s", got)
	}
}
