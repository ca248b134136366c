package web

import (
	"encoding/json"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/schedule"
)

// The editor of the web console never sees a password, and never saves its placeholder.
func TestEditingAFlowWithAPassword(t *testing.T) {
	t.Parallel()
	const text = "flow: f\nsource: {kafka: t}\nsink:\n  http: {url: 'http://127.0.0.1:1', user: ann, password: walnut}\n"
	dir := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, "weir.yaml"), []byte("project: p\n"), 0o600))
	noError(t, os.WriteFile(filepath.Join(dir, "f.yaml"), []byte(text), 0o600))
	c, _ := newAuthor(t, node.Options{}, &project.Workspace{Dir: dir})
	masked := strings.Replace(text, "walnut", secret.Redacted, 1)

	admin, submitter := c.token("alma", token.Admin), c.token("sam", token.Submitter)
	for _, tt := range []struct {
		who, header, value string
		shown              bool
	}{
		{admin, "User-Agent", "curl/8", false},
		{admin, "User-Agent", "Go-http-client/1.1", false},
		{admin, api.CredentialsHeader, api.IncludeCredentials, true},
		{submitter, api.CredentialsHeader, api.IncludeCredentials, false},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/workspace/read", strings.NewReader(`{"path":"f.yaml"}`))
		r.Header.Set("Authorization", "Bearer "+tt.who)
		r.Header.Set(tt.header, tt.value)
		c.handler.ServeHTTP(w, r)
		if body := w.Body.String(); strings.Contains(body, "walnut") != tt.shown || !strings.Contains(body, "flow: f") {
			t.Errorf("with %s %s: %s", tt.header, tt.value, body)
		}
	}

	file, err := c.operator.ReadWorkspaceFile(t.Context(), api.WorkspaceFile{Path: "f.yaml"})
	noError(t, err)
	file.Text = strings.Replace(masked, "ann", "bob", 1)
	wantCode(t, "a changed line with the placeholder", errorOf(c.submitter.SaveWorkspaceFile(t.Context(), file)), api.Refused)
	file.Text = "# edited\n" + masked
	noError(t, errorOf(c.submitter.SaveWorkspaceFile(t.Context(), file)))
	if saved, err := os.ReadFile(filepath.Join(dir, "f.yaml")); err != nil || string(saved) != "# edited\n"+text {
		t.Errorf("the file has %s, %v", saved, err)
	}
}

// Only whoever submitted a plain password gets it back, besides the admins. Taking a job over does not reveal it.
func TestPasswordsGoBackToTheirSubmitter(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), api.WithCredentials(t.Context())
	bob := c.viewer.WithToken(c.token("bob", token.Submitter))
	writeTable(t, c.lake+"/hr/pay", "a")
	const flow = "parameters: {password: x}\n" + closedTable + "steps: [{where: \"text <> :password\"}, {select: [text]}]\n" +
		"sink: {delta: open.copy}\n"
	job, record := packJob(t, flow), shopRecord(nil)
	job.Params = map[string]string{"password": "walnut"}
	record.Settings = map[string]string{"connections.postgres.db.password": "walnut"}
	dag := schedule.DAG{Name: "d", Parameters: job.Params, Tasks: []schedule.Task{{Name: "t"}}}
	noError(t, errorOf(c.submitter.RunJob(ctx, job)))
	noError(t, errorOf(c.submitter.PutProject(ctx, record)))
	noError(t, c.submitter.SubmitDAG(ctx, dag))
	shown := func(as *api.Client) (places []string) {
		look := func(place string) func(any, error) {
			return func(v any, err error) {
				noError(t, err)
				text, err := json.Marshal(v)
				noError(t, err)
				if strings.Contains(string(text), `password":"walnut`) {
					places = append(places, place)
				}
			}
		}
		look("job")(as.Job(ctx, "f"))
		look("jobs")(as.Jobs(ctx))
		look("dag")(as.DAG(ctx, "d", api.DAGParams{}))
		look("project")(as.Project(ctx, "shop"))
		look("projects")(as.Projects(ctx))
		return places
	}
	const everywhere = `["job","jobs","dag","project","projects"]`
	wantJSON(t, shown(c.submitter), nil, everywhere)
	wantJSON(t, shown(bob), nil, "null")

	masked, err := bob.Project(ctx, "shop")
	noError(t, err)
	stored, err := bob.PutProject(ctx, masked) // as a rebuild does
	wantJSON(t, stored.Settings, err, `{"connections.postgres.db.password":"secret:redacted"}`)
	noError(t, errorOf(bob.UpgradeJob(ctx, "f", packJob(t, flow+"# by bob\n"))))
	wantJSON(t, shown(bob), nil, "null")
	wantJSON(t, shown(c.admin), nil, everywhere)
}
