package statetable

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/identity"
)

// StoredTrees are the trees of one key, as in sql/exec.
type StoredTrees struct {
	Widths []int
	Read   func(id int64) ([]byte, error)
	Write  func(id int64, entries []byte)
}

// resetTrees returns new values, by row key, for the rows that have the inner pages of an operator's trees.
func (e *Eraser) resetTrees(ctx context.Context, s identity.State) (map[string][]byte, error) {
	name := dataflow.OperatorID(s.Operator)
	if len(s.LeafWidths) == 0 || indexOfState(e.From.Manifest.States, name, "pages") < 0 {
		return nil, nil
	}
	src, err := openSource(e.From, name)
	if err != nil {
		return nil, err
	}
	defer src.close()
	actor, pages, edited := src.state(actorState), src.state("pages"), map[string][]byte{}
	return edited, e.each(ctx, name, func(row storedRow) error {
		if row.info.Name != actorState || pages == nil {
			return nil
		}
		at := place{hash: hashOf(row.key)}
		at.group = dataflow.GroupOf(at.hash, src.keyGroups)
		keyOf := func(id int64) []byte {
			return at.rowKey(pages.info.ID, appendValue(appendSized(nil, row.key), pages.key, id))
		}
		trees := StoredTrees{
			Widths: s.LeafWidths,
			Read:   func(id int64) ([]byte, error) { return src.page(ctx, pages, keyOf(id)) },
			Write:  func(id int64, entries []byte) { edited[string(keyOf(id))] = pages.encode(nil, []any{entries}) },
		}
		r := reader{rest: row.Value}
		r.timers()
		v, err := actor.decode(r.rest)
		tall := tallTrees(actor.valueType(), v)
		for i := 0; err == nil && i < len(tall); i++ {
			tall[i][0], err = e.ResetBounds(trees, tall[i][0].([]byte), int(tall[i][1].(int64)))
		}
		if err != nil { // the job can run on, so this does not hold it up
			e.Left[s.Operator] = "its indexes may have the first bytes of deleted rows: " + err.Error()
		} else if tall != nil {
			edited[string(row.Key)] = actor.encode(bytes.Clone(row.Value[:len(row.Value)-len(r.rest)]), v)
		}
		return nil
	})
}

// tallTrees returns the records of root, height and pages within a value whose height is not 0.
func tallTrees(t *valueType, v any) (trees [][]any) {
	if t.kind == kindOptional {
		t = t.elem
	}
	parts, _ := v.([]any)
	if len(parts) == 3 && t.kind == kindRecord && t.fields[0].name == "root" && parts[1] != int64(0) {
		return [][]any{parts}
	}
	for i, part := range parts {
		trees = slices.Concat(trees, tallTrees(t.part(i), part))
	}
	return trees
}

func (s *source) page(ctx context.Context, pages *namedState, rowKey []byte) ([]byte, error) {
	rows, err := s.scanPrefix(ctx, rowKey)
	if err != nil {
		return nil, err
	}
	if !rows.Next() {
		return nil, cmp.Or(rows.Close(), errDamaged)
	}
	v, err := pages.decode(rows.Value)
	if err := cmp.Or(rows.Close(), err); err != nil {
		return nil, err
	}
	entries, _ := v.([]any)[0].([]byte)
	return entries, nil
}
