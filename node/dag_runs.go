package node

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file changes the tasks of an existing DAG run, like "clear" and "mark" in Airflow. Package schedule/book applies
// the change. This file adds what the book cannot find out without I/O: which SQL tasks are idempotent. A statement
// counts as idempotent only if it is known to be, so one that cannot be parsed does not.

// ClearRun makes tasks of a DAG's run start again, and returns their names. Tasks whose committed writes are out of
// date get new idempotency keys. With dry, it changes nothing.
func (s *Scheduler) ClearRun(ctx context.Context, dag string, request book.Clear, dry bool) ([]string, error) {
	if err := s.versions.RequireLevel(ctx, fsm.VersionOf(request), "clear tasks in this way"); err != nil {
		return nil, err
	}
	scripts := map[string]string{} // the checksum of each SQL task's file
	dialects := map[string]syntax.Dialect{}
	s.book.Look(func(state *book.State) {
		d := state.DAGs[dag]
		if d == nil {
			return // the book will reject the command
		}
		def := state.Definitions[d.Definition]
		for _, t := range def.Tasks {
			if file, ok := t.SQLFile(); ok {
				scripts[t.Name], dialects[t.Name] = def.Files[file], t.SQLDialect()
			}
		}
	})
	request.Renew = true
	for _, task := range request.Tasks {
		if scripts[task] == "" {
			continue
		}
		script, err := objstore.ReadAll(ctx, s.store, process.TaskFiles+scripts[task])
		if err != nil {
			return nil, fmt.Errorf("read the SQL of task %s: %w", task, err)
		}
		if isIdempotentScript(string(script), dialects[task]) {
			request.Repeatable = append(request.Repeatable, task)
		}
	}
	return s.changeTasks(request.Run, book.Command{Clear: &request}, dry)
}

// MarkTasks sets the state of tasks of a run, and returns the names of all tasks that this changes. With dry, it
// changes nothing.
func (s *Scheduler) MarkTasks(ctx context.Context, request book.Mark, dry bool) ([]string, error) {
	return s.changeTasks(request.Run, book.Command{Mark: &request}, dry)
}

// changeTasks executes a command, or previews it if dry is set, and returns the names of the affected tasks. The list
// is never nil.
func (s *Scheduler) changeTasks(run string, command book.Command, dry bool) (_ []string, err error) {
	var answer any
	if dry {
		answer, err = s.book.Preview(run, command)
	} else {
		answer, err = s.runner.Load().Do(command)
	}
	tasks, _ := answer.([]string)
	return append([]string{}, tasks...), err
}

// isIdempotentScript reports whether all statements of a script are idempotent.
func isIdempotentScript(script string, d syntax.Dialect) bool {
	return !slices.ContainsFunc(syntax.Split(script, d), func(span syntax.Span) bool { return !isIdempotent(span.Of(script), d) })
}

// isIdempotent reports whether a statement is known to add nothing when it runs again.
func isIdempotent(text string, d syntax.Dialect) bool {
	statement, err := syntax.Parse(text, d)
	if err != nil {
		return false
	}
	switch n := statement.(type) {
	case *syntax.Query, *syntax.Local, *syntax.Use, *syntax.CreateFunction, *syntax.Set, *syntax.Reset, *syntax.UseCatalog,
		*syntax.DeclareVariable, *syntax.SetVariables, *syntax.Cache, *syntax.CreateFileView, *syntax.InsertDirectory:
		return true
	case *syntax.CreateIndex: // the same declaration is accepted again
		return true
	case *syntax.Raw:
		return syntax.Lex(text, d)[0].Is("select")
	case *syntax.Insert:
		return n.Overwrite
	case *syntax.CreateTable:
		return n.Replace || n.IfNotExists
	case *syntax.Clone:
		return n.Target.Replace || n.Target.IfNotExists
	case *syntax.CreateSQLFunction:
		return n.Temporary || n.Replace || n.IfNotExists
	case *syntax.CreateView:
		return n.Temporary || n.Replace || n.IfNotExists
	case *syntax.CreateDatabase:
		return n.IfNotExists
	default:
		return false
	}
}
