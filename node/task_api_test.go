package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// A task asks the cluster as who submitted its DAG, wherever it runs; when the token of that user
// is revoked, his DAGs do no more.
func TestTasksAskAsTheirSubmitter(t *testing.T) {
	t.Parallel()
	for name, here := range map[string]bool{"in the same process": true, "on a task manager": false} {
		t.Run(name, func(t *testing.T) {
			o := Options{Dir: t.TempDir(), Secret: "sesame", Slots: -1, TaskManagers: "127.0.0.1:0", Log: testLog(t)}
			if here {
				o.Slots = 1
			}
			c, err := Start(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			users := c.Tokens(o.Secret)
			c.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				who, err := users.Who(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
				fmt.Fprintf(w, "it is %s with the role %s, %v", who.Name, who.Role, err)
			}))
			if !here {
				taskManager(t, c, "a", 1)
			}
			if _, err := users.Create("anna", token.Submitter, 0); err != nil {
				t.Fatal(err)
			}
			said := filepath.Join(t.TempDir(), "said")
			script := `for path in who; do
				at=${WEIR_JOB_MANAGER#http://}; exec 3<>/dev/tcp/${at/://}
				printf 'GET /%s HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n' $path "$WEIR_TOKEN" >&3; cat <&3 >>` + said + `
			done`
			d := schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "ask", Process: &schedule.Process{Command: []string{"/bin/bash", "-c", script}}}}}
			anna := token.Caller{Name: "anna", ID: users.IDs()["anna"]}
			if err := c.Scheduler.SubmitDAG(t.Context(), d, anna.Reference()); err != nil {
				t.Fatal(err)
			}
			run := func(id string) string {
				if _, err := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: id, Kind: book.Manual}}); err != nil {
					t.Fatal(err)
				}
				return awaitRun(t, c, "d/"+id)
			}
			if got := run("1"); !strings.HasPrefix(got, "success") {
				t.Error(got)
			}
			if b, err := os.ReadFile(said); err != nil || !strings.Contains(string(b), "it is anna with the role submitter") {
				t.Errorf("it was told %s, %v", b, err)
			}
			if err := users.Revoke("anna"); err != nil {
				t.Fatal(err)
			}
			if got := run("2"); !strings.HasPrefix(got, "failed, ask=failed anna submitted d") {
				t.Error(got)
			}
			if _, warning, err := c.Access.CreateToken(t.Context(), users, "ben", token.Admin, 0); err != nil || warning != "" {
				t.Fatal(warning, err)
			}
			if _, _, err := c.Access.CreateToken(t.Context(), users, "anna", token.Admin, 0); !errors.Is(err, api.Conflict) {
				t.Errorf("a new token of her name would run her DAG: %v", err)
			}
		})
	}
}

// A task manager asks the job manager that it works for, though one of another cluster is known and answers.
func TestOwnJobManagerIsAsked(t *testing.T) {
	t.Parallel()
	own := newCouncil(t, 1, nil)
	defer own.close()
	own.leader()
	stray := &council{t: t, dir: t.TempDir(), keys: own.keys, ctx: t.Context(), logHangs: own.logHangs}
	j, err := stray.start("stray", "")
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	for leader, want := range map[string]*JobManager{own.all[0].Address(): own.all[0], "": j} {
		api := TaskManagerOptions{Keys: own.keys}.apiTransport(func() string { return leader }, func() []string { return []string{j.Address()} }, own.addresses())
		resp, err := (&http.Client{Transport: api}).Get("http://cluster/cluster")
		if err != nil {
			t.Fatal(err)
		}
		var said peerInfo
		if err := errors.Join(json.NewDecoder(resp.Body).Decode(&said), resp.Body.Close()); err != nil || said.Cluster != want.log.Self().Cluster {
			t.Errorf("working for %q it asked cluster %s: %v", leader, said.Cluster, err)
		}
	}
}
