package node

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/process"
)

// ClearRun lets tasks of a DAG's run start again. Those whose committed writes are out of date get new
// idempotency keys.
func (c *Cluster) ClearRun(ctx context.Context, dag string, request book.Clear) error {
	scripts := map[string]string{} // the checksum of each SQL task's file
	c.book.Look(func(s *book.State) {
		d := s.DAGs[dag]
		if d == nil {
			return // the command is refused
		}
		def := s.Definitions[d.Definition]
		for _, t := range def.Tasks {
			if p := t.Process; p != nil && len(p.Command) == 4 && slices.Equal(p.Command[:3], []string{"weir", "task", "sql"}) {
				scripts[t.Name] = def.Files[p.Command[3]]
			}
		}
	})
	request.Renew = true
	for _, task := range request.Tasks {
		if scripts[task] == "" {
			continue
		}
		script, err := objstore.ReadAll(ctx, c.store, process.TaskFiles+scripts[task])
		if err != nil {
			return fmt.Errorf("read the SQL of task %s: %w", task, err)
		}
		if onlyReplaces(string(script)) {
			request.Repeatable = append(request.Repeatable, task)
		}
	}
	_, err := c.Schedules().Do(book.Command{Clear: &request})
	return err
}

// replacing matches a statement that is empty or adds nothing when it is repeated.
var replacing = regexp.MustCompile(`(?i)^(\s|--.*(\n|$)|/\*[^*]*\*/)*` +
	`($|(create\s+or\s+replace|create\s+\w+\s+if\s+not\s+exists|insert\s+overwrite|select|set|use)\b)`)

// onlyReplaces reports whether all statements of a script can be repeated. A semicolon in a string or
// a comment yields a part that is no such statement, so the answer errs towards false.
func onlyReplaces(script string) bool {
	return !slices.ContainsFunc(strings.Split(script, ";"), func(part string) bool { return !replacing.MatchString(part) })
}
