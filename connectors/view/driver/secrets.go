package driver

import (
	"context"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/secret/viewscript"
)

// exposed lists the credentials whose values are in the entries of a log. See viewscript.ExposedProperty.
func (t *target) exposed(l *log) string {
	m := l.snap.Metadata()
	info, _ := stored.Describe(l.snap.Protocol(), m)
	return viewscript.Exposed(m.Configuration[viewscript.ExposedProperty], info.Definition, t.Definition)
}

// reportExposed tells the view's owner which credentials to rotate. The first commit cleans the definition.
func (c *committer) reportExposed(ctx context.Context) {
	if !strings.Contains(c.Definition, "'") { // it has no options
		return
	}
	main, err := c.openLog(ctx, c.store)
	if err != nil || main == nil { // the first commit reports a log that cannot be opened
		return
	}
	c.inspected = main
	if exposed := c.exposed(main); exposed != "" {
		advice := viewscript.Advice(view.WithoutQuery(c.path), exposed)
		c.env.Log.Warn(advice)
		if c.env.Note != nil {
			c.env.Note(advice)
		}
	}
}
