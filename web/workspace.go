package web

import (
	"net/http"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
)

func (s *server) workspaceOperations() []operation {
	return []operation{
		{name: "Workspace", route: "GET /workspace", role: token.Viewer, handler: plain(s.describeWorkspace),
			viewer:  fields{"error": masked}.showing("project", "flows").view,
			summary: "List the flows of the project that weir dev runs"},
		{name: "ReadWorkspaceFile", route: "POST /workspace/read", role: token.Operator, fails: []api.Code{api.NotFound}, handler: withBody(s.readWorkspaceFile),
			summary: "Read a flow or an SQL job of that project"},
		{name: "SaveWorkspaceFile", route: "POST /workspace/save", role: token.Submitter, fails: []api.Code{api.Conflict}, handler: withBody(s.saveWorkspaceFile),
			summary: "Write a flow or an SQL job into that project, which is then applied"},
	}
}

var errNoWorkspace = api.Errorf(api.Refused, "this cluster has no project's folder: files can be edited only under the weir dev of a project")

func (s *server) describeWorkspace(*http.Request) (api.Workspace, error) {
	if s.Workspace == nil {
		return api.Workspace{}, nil
	}
	w, err := s.Workspace.Describe()
	w.Error = s.cluster.Secrets().Hide(w.Error)
	return w, err
}

func (s *server) readWorkspaceFile(r *http.Request, f api.WorkspaceFile) (api.WorkspaceFile, error) {
	noteName(r, "path", f.Path)
	if s.Workspace == nil {
		return api.WorkspaceFile{}, errNoWorkspace
	}
	return s.Workspace.Read(f.Path)
}

func (s *server) saveWorkspaceFile(r *http.Request, f api.WorkspaceFile) (api.WorkspaceFile, error) {
	noteName(r, "path", f.Path)
	if s.Workspace == nil {
		return api.WorkspaceFile{}, errNoWorkspace
	}
	text, err := s.unmask(f.Path, f.Text)
	if err != nil {
		return api.WorkspaceFile{}, err
	}
	f.Text = text
	return s.Workspace.Save(f)
}

// workspaceDir returns the folder of the project, or "" if there is none.
func (s *server) workspaceDir() string {
	if s.Workspace == nil {
		return ""
	}
	return s.Workspace.Dir
}
