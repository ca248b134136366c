package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
)

// passwordProject has a password as plain text in each kind of file.
var passwordProject = map[string]string{
	"weir.yaml": `project: p
external: ['topic:in']
environments:
  prod:
    cluster: <CLUSTER>
    parameters: {login: walnut-parameter}
    connections:
      kafka:
        spare: {bootstrap.servers: <BROKER>, sasl.password: walnut-setting}
`,
	"post.yaml": `flow: post
parameters: {login: none}
source: {kafka: {topic: in, fields: {id: long, w: string, password: "string?"}}}
steps: [{name: number, select: {id: id, n: "cast(if(id = 1, w, '0') as int)"}}]
sinks:
  a: {http: {url: <WEB>/flow, user: ann, password: walnut-flow}}
  b: {http: {url: <WEB>/parameter, user: ann, password: "${login}"}}
errors: {delta: quarantine.post}
`,
	"send.sql": `CREATE TABLE src (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in', 'format' = 'json');
CREATE TABLE web (id BIGINT) WITH ('connector' = 'http', 'url' = '<WEB>/sql', 'user' = 'ann', 'password' = 'walnut-sql');
INSERT INTO web SELECT id FROM src;
`,
	"nightly.yaml": `dag: nightly
tasks:
  say: {shell: 'echo $DB_PASSWORD; echo postgres://ann:walnut-shell@db/shop', env: {DB_PASSWORD: walnut-env}}
  ask: {after: say, shell: weir sql -f ask.sql}
  never: {after: ask, sql: ask.sql} # in this process, it would start the test binary
`,
	"ask.sql": "SELECT no_such_function('postgres://ann:walnut-task@db/shop', password => 'walnut-argument')\n",
}

// No response, command or log shows a password that a file has as plain text, and the commands that submit files
// again still send the real one.
func TestPlainPasswords(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Setenv("PATH", filepath.Dir(testenv.Weir(t))+":"+os.Getenv("PATH")) // for the SQL task
	var logins sync.Map
	web := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, password, _ := r.BasicAuth()
		logins.Store(r.URL.Path+" "+password, true)
	}))
	defer web.Close()
	r := graphRig{newKafkaRig(t)}
	r.keys = must(cluster.LoadKeys(cluster.KeyFiles{Secret: r.write("secret", clusterSecret)}))
	r.startLogging(t.TempDir())
	r.must(os.Mkdir(r.path("p"), 0o700))
	write := func(password string) {
		places := strings.NewReplacer("<CLUSTER>", r.url, "<BROKER>", r.broker.Addr, "<WEB>", web.URL, "walnut", password)
		for name, text := range passwordProject {
			r.write("p/"+name, places.Replace(text))
		}
	}
	search := func(place, text string) {
		t.Helper()
		all := []byte(text)
		for _, word := range base64Word.FindAllString(text, -1) {
			decoded, _ := base64.RawStdEncoding.DecodeString(word) // what precedes an error counts
			all = append(all, decoded...)
		}
		text = string(all)
		if before, _, found := strings.Cut(text, "walnut"); found {
			t.Errorf("%s has a password after %s", place, before[max(len(before)-60, 0):])
		}
	}
	command := func(args ...string) string {
		t.Helper()
		out, said, err := r.weir(args...)
		search(fmt.Sprint(args), fmt.Sprint(out, said, err))
		return fmt.Sprint(out, said, err)
	}
	sends := func(password string) {
		t.Helper()
		logins.Clear()
		r.add(2)
		for _, place := range []string{"flow", "parameter", "sql"} {
			r.eventually("the password of "+place, func() bool {
				_, sent := logins.Load("/" + place + " " + password + "-" + place)
				return sent
			})
		}
	}

	write("walnut")
	r.applies("nightly p post send")
	sends("walnut")
	write("walnut2")
	command("apply", r.path("p"), "--env", "prod", "--dry-run")
	r.applies("nightly p post send")
	sends("walnut2")
	out := command("apply", "--revision", "previous", r.path("p"), "--env", "prod", "--yes")
	if !strings.HasSuffix(out, "<nil>") {
		t.Fatal(out)
	}
	sends("walnut")
	if out := command("dag", "run", "nightly", "--wait"); !strings.Contains(out, "ask") {
		t.Errorf("the SQL task has not failed: %s", out)
	}

	operator := must(r.keeper.Create("olga", token.Operator, 0))
	r.eventually("the dead letter", func() bool {
		out := command("errors", "list", "post", "--token="+operator)
		if !strings.HasSuffix(out, "<nil>") {
			t.Fatal(out)
		}
		return strings.Contains(out, "number")
	})
	if out := command("errors", "replay", "post"); !strings.Contains(out, "again") { // it has run, and met the same cast
		t.Errorf("the replay: %s", out)
	}
	for _, args := range [][]string{{"info", "post"}, {"info", "send", "-o", "json"}, {"log", "post"}} {
		if out := command(args...); !strings.HasSuffix(out, "<nil>") {
			t.Errorf("%v: %s", args, out)
		}
	}

	record := must(r.Projects().Get(t.Context(), "p"))
	var doc struct{ Paths map[string]struct{ Get any } }
	r.must(json.Unmarshal(ask(r.api, "GET", "/openapi.json", clusterSecret).Body.Bytes(), &doc))
	for _, credential := range []string{operator, clusterSecret} {
		for job, task := range map[string]string{"post": "say", "send": "ask"} {
			fill := strings.NewReplacer("{id}", job, "{project}", "p", "{revision}", "1", "{dag}", "nightly", "{run}", "last",
				"{task}", task, "{hash}", record.Files,
				"{database}", "quarantine", "{table}", "post", "{connection}", "default", "{topic}", "in")
			requests := []string{
				"POST /jobs/{id}/source", "POST /jobs/{id}/flow", "POST /dags/{dag}/code", "GET /events?lineage=true&job={id}",
			}
			for pattern, operations := range doc.Paths {
				if operations.Get != nil {
					requests = append(requests, "GET "+pattern)
				}
			}
			for _, request := range requests {
				method, path, _ := strings.Cut(fill.Replace(request), " ")
				w, req := httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader("{}"))
				req.Header.Set("Authorization", "Bearer "+credential)
				if credential == operator { // asking does not help them
					req.Header.Set(api.CredentialsHeader, api.IncludeCredentials)
				}
				r.api.ServeHTTP(w, req)
				search(request, w.Body.String())
				hasText := method == "POST" || strings.HasSuffix(path, "/log")
				if (hasText || strings.Contains(path, "/files/") && credential != operator) && w.Code != http.StatusOK {
					t.Errorf("%s: %d %s", request, w.Code, w.Body)
				}
			}
		}
	}
	r.stop()
	r.must(filepath.WalkDir(r.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && (strings.HasSuffix(path, ".log") || strings.Contains(path, "/lake/")) {
			search(path, string(must(os.ReadFile(path))))
		}
		return err
	}))
}
