package deltalake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// isolation returns the table's isolation level.
func (s *Snapshot) isolation() string {
	if strings.EqualFold(s.property("delta.isolationLevel", ""), "WriteSerializable") {
		return "WriteSerializable"
	}
	return "Serializable"
}

// checkConflicts looks at the commits after `after` up to latest.
func (t *Table) checkConflicts(ctx context.Context, c *Commit, after int64, latest *Snapshot) error {
	reads := map[fileKey]bool{}
	all := append([]*Commit{c}, c.parts...)
	for _, part := range all {
		for _, a := range part.Reads {
			reads[a.key()] = true
		}
	}
	removes := map[fileKey]bool{}
	for _, r := range c.Removes {
		removes[r.key()] = true
	}
	for v := after + 1; v <= latest.version; v++ {
		actions, err := t.commitAt(ctx, v)
		if errors.Is(err, ErrNotFound) && v < latest.Sealed() {
			if c.Base != nil || c.Metadata != nil || c.Protocol != nil || len(c.Domains)+len(c.system)+len(c.parts) > 0 {
				return &ConflictError{ConcurrentDeleteRead, latest.Sealed(), "cut the history that was read"}
			}
			v = latest.Sealed() // a blind append depends only on the newest version
			continue
		}
		if err != nil {
			return err
		}
		for _, part := range all {
			if err := part.conflict(v, actions, latest, reads, removes); err != nil {
				return err
			}
		}
		if c.Exclusive {
			return &ConflictError{ConcurrentAppend, v, "took the row ids or the version that this one has written into its files"}
		}
	}
	return nil
}

// conflict compares the transaction with one commit that won.
func (c *Commit) conflict(v int64, actions []action, latest *Snapshot, reads, removes map[fileKey]bool) error {
	blind := false
	for i := range actions {
		if info := actions[i].CommitInfo; info != nil && info.IsBlindAppend != nil {
			blind = *info.IsBlindAppend
		}
	}
	lenient := blind && latest.isolation() == "WriteSerializable" && c.Metadata == nil
	for i := range actions {
		a := &actions[i]
		switch {
		case a.Protocol != nil && !(c.create && v == 0):
			return &ConflictError{ProtocolChanged, v, "changed the protocol"}
		case a.Metadata != nil && c.Metadata == nil && c.Base != nil && a.Metadata.movesMarks(c.Base.metadata):
			// This one gives out no identity values, and the marks stay as they are now.
		case a.Metadata != nil && (c.Base != nil || c.Metadata != nil):
			return &ConflictError{MetadataChanged, v, "changed the schema or the properties"}
		case a.Txn != nil && a.Txn.AppID == sealApp && len(c.Changes) > 0:
			return &ConflictError{ConcurrentTransaction, v, "sealed the history, so older change files may be deleted"}
		case a.Txn != nil && a.Txn.AppID == c.AppID && c.AppID != "" && a.Txn.Version < c.AppVersion && c.Base != nil:
			return &ConflictError{ConcurrentTransaction, v, fmt.Sprintf("recorded version %d of application %q", a.Txn.Version, a.Txn.AppID)}
		case a.Txn != nil && slices.ContainsFunc(c.txns, func(x Txn) bool { return x.AppID == a.Txn.AppID }):
			return &ConflictError{ConcurrentTransaction, v, fmt.Sprintf("recorded version %d of application %q", a.Txn.Version, a.Txn.AppID)}
		case a.Domain != nil && a.Domain.Domain == clusteringDomain && c.Metadata != nil:
			return &ConflictError{MetadataChanged, v, "changed the clustering columns"}
		case a.Domain != nil:
			for _, d := range append(c.Domains[:len(c.Domains):len(c.Domains)], c.system...) {
				if d.Domain == a.Domain.Domain {
					return &ConflictError{MetadataChanged, v, fmt.Sprintf("changed the metadata domain %q", d.Domain)}
				}
			}
		case a.Add != nil && a.Add.DataChange && !lenient && !c.rearranges:
			if c.ReadAll || c.replaces != nil && c.replaces[c.Base.spec.partitionOf(a.Add.PartitionValues)] || c.Filter != nil && c.Base.mayMatch(c.Filter, a.Add) {
				return &ConflictError{ConcurrentAppend, v, "added rows to what was read"}
			}
		case a.Remove != nil:
			k := a.Remove.key()
			if removes[k] {
				return &ConflictError{ConcurrentDeleteDelete, v, fmt.Sprintf("removed %s, which this one removes too", k.path)}
			}
			read := reads[k]
			if old := removedFile(c.Base, k); !read && old != nil && a.Remove.DataChange && !c.rearranges {
				read = c.ReadAll || c.Filter != nil && c.Base.mayMatch(c.Filter, old)
			}
			if read {
				return &ConflictError{ConcurrentDeleteRead, v, fmt.Sprintf("removed %s, which was read", k.path)}
			}
		}
	}
	return nil
}

func removedFile(base *Snapshot, k fileKey) *AddFile {
	if base == nil {
		return nil
	}
	return base.files.get(k)
}

// fits tells why files written for s cannot be added to a table that now asks
// for t.
func (s *FileSpec) fits(t *FileSpec) error {
	if s.mapped != t.mapped { // files of a mapped table have ids
		return errors.New("changed column mapping")
	}
	if err := s.laidOutFor(t); err != nil {
		return err
	}
	return s.rulesFit(t)
}

// laidOutFor is fits for who only reads: rules of rows are of no concern, nor is column
// mapping that was turned on meanwhile, for columns keep their names in files.
func (s *FileSpec) laidOutFor(t *FileSpec) error {
	if s.mapped && !t.mapped {
		return errors.New("changed column mapping")
	}
	if len(s.partition) != len(t.partition) {
		return errors.New("changed the partition columns")
	}
	for i := range s.partition {
		if s.partition[i].Name != t.partition[i].Name || !s.partition[i].Type.Equal(t.partition[i].Type) {
			return fmt.Errorf("changed partition column %q", s.partition[i].Name)
		}
	}
	return fieldsFit(s.data.Fields, s.mapped, t.data.Fields, t.mapped, "")
}

func fieldsFit(written []Field, wasMapped bool, now []Field, mapped bool, prefix string) error {
	seen := map[string]*Field{}
	for i := range written {
		name, _ := written[i].Physical(wasMapped)
		seen[name] = &written[i]
	}
	for i := range now {
		f := &now[i]
		name, _ := f.Physical(mapped)
		w := seen[name]
		delete(seen, name)
		switch {
		case w == nil && !f.Nullable:
			return fmt.Errorf("added column %q, which may not be null", prefix+f.Name)
		case w == nil:
		case w.Nullable && !f.Nullable:
			return fmt.Errorf("made column %q not nullable", prefix+f.Name)
		case w.Type.Kind == KindStruct && f.Type.Kind == KindStruct && w.Type.IsVariant() == f.Type.IsVariant():
			if err := fieldsFit(w.Type.Fields, wasMapped, f.Type.Fields, mapped, prefix+f.Name+"."); err != nil {
				return err
			}
		case !w.Type.Equal(f.Type) && !column.Widens(w.Type, f.Type):
			return fmt.Errorf("changed column %q from %s to %s", prefix+f.Name, w.Type, f.Type)
		}
	}
	for _, w := range seen {
		return fmt.Errorf("dropped column %q", prefix+w.Name)
	}
	return nil
}
