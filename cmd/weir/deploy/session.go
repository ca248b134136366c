package deploy

import (
	"context"
	"fmt"
	"io"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/project/config"
)

// A Session builds files and sends them to a cluster. If they belong to a project, it uses the project's jobs and DAGs,
// which have the values of the environment.
type Session struct {
	conn    *client.Conn
	project *source.Loaded // nil outside a project
}

// New returns a Session that reads each file by itself.
func New(c *client.Conn) *Session { return &Session{conn: c} }

// From returns the Session for a single file, which may belong to a project. done must be called, unless there
// is an error.
func From(ctx context.Context, c *client.Conn, path string,
	params map[string]string) (s *Session, done func(), err error) {
	if config.IsProject(path) {
		return nil, nil, fmt.Errorf("%s is a project: deploy it with weir apply %[1]s", path)
	}
	reader := source.ProjectReader{
		Env: c.Target.Env, Params: params, Lake: c.Lake,
		Secrets: c.Target.SecretsDir(), SecretFile: c.Target.Keys.Secret, Stderr: io.Discard,
	}
	l, done, err := reader.Around(ctx, path)
	if err != nil || l == nil || !l.Has(path) || l.Config.OnlyPipeline {
		return New(c), done, err
	}
	if err = c.Reach(ctx); err == nil && l.Environment.Name == config.Dev {
		var all api.Projects
		if all, err = c.API.Projects(ctx); err == nil && !all.Development {
			err = fmt.Errorf("%s belongs to a project, and the cluster at %s is not one of weir dev: name its environment with --env", path, c.API.Address())
		}
	}
	if err == nil && l.Mistakes != nil {
		err = l.Mistakes
	}
	if err != nil {
		done()
		return nil, nil, err
	}
	return &Session{conn: c, project: l}, done, nil
}

// Compiler returns a compiler that takes the tables of SQL jobs from the cluster's lake.
func (s *Session) Compiler(stderr io.Writer) source.Compiler {
	return source.Compiler{Stderr: stderr, Project: s.project, Lake: s.conn.Lake}
}

// Configure gives the request for the job at a path the settings of its project, if it has one.
func (s *Session) Configure(path string, req *api.JobRequest) { s.project.Configure(path, req) }
