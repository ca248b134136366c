package node

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/control"
)

// The token of a running task outlives the secret that it was made with, through the task's own node only. A token that
// a DAG sets itself gains nothing there.
func TestTaskPassesOutliveTheSecret(t *testing.T) {
	secrets := []string{"old"}
	current := func() []string { return secrets }
	keeper := &token.Keeper{Book: new(token.Book), Secret: "old", Secrets: current, Runs: func(string) bool { return true }}
	node := newTaskTokens(current)
	api := node.renewing(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := keeper.Who(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")); err == nil {
			io.WriteString(w, "accepted")
		}
	}))
	accepted := func(said string) bool {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+said)
		api.ServeHTTP(w, r)
		return w.Body.Len() > 0
	}
	pass, elsewhere := keeper.Pass("", "here"), keeper.Pass("", "elsewhere")
	forged := (&token.Keeper{Secret: "guessed"}).Pass("", "here")
	for _, said := range []string{pass, forged} {
		node.register(control.RunTask{To: control.To{Job: "task"}, Env: map[string]string{"WEIR_TOKEN": said}})
	}
	for _, secrets = range [][]string{{"old", "new"}, {"new", "old"}, {"new"}} {
		both := len(secrets) == 2
		for said, want := range map[string]bool{pass: true, "new": true, forged: false, elsewhere: both, "old": both} {
			if got := accepted(said); got != want {
				t.Errorf("with %v, %s is accepted: %v, want %v", secrets, said, got, want)
			}
		}
	}
	if node.unregister("task"); accepted(pass) {
		t.Error("the token of a task that has ended is still renewed")
	}
}
