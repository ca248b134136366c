package web

import (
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

	submitter, operator := c.token("sam", token.Submitter), c.token("olga", token.Operator)
	for _, tt := range []struct {
		who, header, value string
		shown              bool
	}{
		{submitter, "User-Agent", "curl/8", false},
		{submitter, api.CredentialsHeader, api.IncludeCredentials, true},
		{submitter, "User-Agent", "Go-http-client/1.1", true}, // a released weir
		{operator, api.CredentialsHeader, api.IncludeCredentials, false},
		{operator, "User-Agent", "Go-http-client/1.1", false},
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
