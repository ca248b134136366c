package driver

import (
	"context"
	"slices"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/spec"
)

const undefinedTable = "42P01"

// fillToast gives the new row of an update the unchanged TOAST values, which the log leaves out. A mirror takes them from
// its own table instead, and Go jobs get the row as the log has it.
func (d *decoder) fillToast(ctx context.Context, rel *changes.Relation, c *changes.Change) error {
	if !slices.ContainsFunc(c.New, func(v changes.Value) bool { return v.Absent }) ||
		!spec.HasHook(d.Env, spec.ChangesHook) && !spec.HasHook(d.Env, spec.EventsHook) {
		return nil
	}
	if len(rel.Key) == 0 || slices.ContainsFunc(rel.Key, func(i int) bool { return rel.Attributes[i].Literal == nil }) {
		return changes.Stop("an update of table %s leaves out a large value, which cannot be looked up because the table's key has changed: %s", rel.Name, startAfresh)
	}
	aside, err := d.Aside(ctx)
	if err != nil {
		return err
	}
	if d.visibleAt != d.tx.FinalLSN {
		if err := d.visible(ctx, aside.(*session)); err != nil {
			return err
		}
		d.visibleAt = d.tx.FinalLSN
	}
	found, err := changes.Reselect(ctx, aside, rel, c.New)
	if c.Vanished = !found; code(err) == undefinedTable {
		return nil
	}
	return err
}
