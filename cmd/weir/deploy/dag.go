package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/pack"
)

// SignDAG signs a DAG with the private key in a file. Without a file, the DAG stays unsigned.
func SignDAG(d *schedule.DAG, keyFile string) error {
	if keyFile == "" {
		return nil
	}
	definition, err := d.Signed()
	if err != nil {
		return err
	}
	d.SignedBy, d.Signature, err = pack.SignDAG(keyFile, definition)
	return err
}

// ReadDAGs returns the DAGs of a file and their bundle. It reads no Airflow file that the project has already read.
func (s *Session) ReadDAGs(ctx context.Context, r *source.DAGReader, path string) ([]schedule.DAG, *bundle.Bundle, error) {
	own := s.project.AirflowDAGs(path)
	if own == nil {
		return r.Read(ctx, path)
	}
	if r.Flagged() {
		r.Report("warning", []string{path + " belongs to a project, whose setting airflow applies in place of --" + strings.Join(source.DAGReaderFlags, ", --")})
	}
	return own, nil, nil
}

// RefuseSynced refuses a single file that would replace a DAG of a folder.
func RefuseSynced(ctx context.Context, c *client.Conn, path string, all []schedule.DAG) error {
	sources, err := dagfolder.Sources(ctx, c.API)
	for _, d := range all {
		if was := sources[d.Name]; was.Source != "" && !was.Retired {
			return fmt.Errorf("%w, submit the whole folder, or take the DAG over with weir dag submit --replace", dagfolder.Duplicate(path, was))
		}
	}
	return err
}

// shipBundle uploads the bundle of a DAG, which may be nil.
func shipBundle(ctx context.Context, c *client.Conn, b *bundle.Bundle) error {
	if b == nil {
		return nil
	}
	return dagfolder.Upload(ctx, c.API, b)
}

// SubmitDAG uploads what a DAG needs, and then the DAG. Paths in it begin at dir.
func (s *Session) SubmitDAG(ctx context.Context, said io.Writer, d *schedule.DAG, b *bundle.Bundle, dir, keyFile string) error {
	if own := s.project.DAG(d.Name); own != nil {
		return projectOperations{c: s.conn, keyFile: keyFile}.submitDAG(ctx, own)
	}
	if err := shipBundle(ctx, s.conn, b); err != nil {
		return err
	}
	if err := SignDAG(d, keyFile); err != nil {
		return err
	}
	return apply.SubmitDAG(ctx, s.conn.API, *d, func(t schedule.Task) (string, error) {
		return s.upload(ctx, said, source.JobPath(dir, t.Job), keyFile)
	})
}

// upload builds a pack where a folder or a flow is named, and uploads it.
func (s *Session) upload(ctx context.Context, said io.Writer, job, keyFile string) (string, error) {
	path, remove, err := s.Compiler(said).PackOf(ctx, job, keyFile)
	if errors.As(err, new(source.WrongKindError)) {
		return "", err
	}
	if err != nil {
		return "", fmt.Errorf("job %s: %w: %s", job, err, source.NameAJob)
	}
	defer remove()
	return uploadPack(ctx, s.conn, path)
}
