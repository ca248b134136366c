package driver

import (
	"cmp"
	"iter"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/record"
)

var changeFields = []deltalake.Field{
	deltalake.Col(deltalake.ChangeType, deltalake.Of(deltalake.KindString)),
	deltalake.Col(deltalake.CommitVersion, deltalake.Of(deltalake.KindLong)),
	deltalake.Col(deltalake.CommitTimestamp, deltalake.Of(deltalake.KindTimestamp)),
}

// feed reads the rows that versions inserted, changed and deleted, from a place on. The
// rows that a table had at the start come as inserted ones.
func (r *reader) feed(at place) (err error) {
	if at.Initial {
		if at, err = r.whole(at); err != nil {
			return err
		}
	}
	var last *deltalake.Snapshot // of a bounded source, which a later schema must not disturb
	if at.Until != nil && at.Version <= *at.Until {
		if last, err = r.table.At(r.ctx, *at.Until); err != nil {
			return err
		}
	}
	deletesFirst := spec.HasHook(r.env, spec.ChangesHook)
	if at.Row > 0 && at.DeletesFirst != deletesFirst { // the version is finished in the order in which it was begun
		c, err := r.table.NewFollower(at.Version).Read(r.ctx, at.Version)
		if err == nil {
			err = r.versions(at, c, cmp.Or(last, r.table.Latest()), at.DeletesFirst)
		}
		if err != nil {
			return err
		}
		at = at.then(c.End)
	}
	return r.followLog(at, func(at place, c *deltalake.Commits) error {
		return r.versions(at, c, cmp.Or(last, r.table.Latest()), deletesFirst)
	})
}

// versions reads the changes of some commits, in the columns of s.
func (r *reader) versions(at place, c *deltalake.Commits, s *deltalake.Snapshot, deletesFirst bool) error {
	if err := r.checkColumns(s); err != nil {
		return err
	}
	batches := c.Changes(r.ctx, s, r.columns(s))
	if deletesFirst {
		batches = withDeletesFirst(batches)
	}
	begin := func(version int64) place {
		p := at.then(version)
		p.DeletesFirst = deletesFirst
		if version == at.Version {
			p.Row = at.Row
		}
		return p
	}
	var now *run
	for b, err := range batches {
		if err != nil {
			return err
		}
		version := b.Column(deltalake.CommitVersion).Longs[0]
		if now == nil || now.at.Version != version {
			if now != nil {
				if err := r.put(piece{share: -1, next: begin(version), end: true}); err != nil {
					return err
				}
			}
			r.announce(true, 0)
			now = r.from(-1, begin(version), b.Column(deltalake.CommitTimestamp).Longs[0])
			now.of = weigh(c, version)
		}
		if err := now.put(b); err != nil {
			return err
		}
	}
	return r.put(piece{share: -1, next: begin(c.End), end: now != nil})
}

// withDeletesFirst yields the deletes and preimages of each version before its other rows. A version's changes have no
// order, and a key may be among both. It reads the feed twice, so that no version has to fit into memory.
func withDeletesFirst(feed iter.Seq2[*deltalake.Batch, error]) iter.Seq2[*deltalake.Batch, error] {
	return func(yield func(*deltalake.Batch, error) bool) {
		pass := func(b *deltalake.Batch, gone bool) bool {
			var at []int32
			for i, kinds := 0, b.Column(deltalake.ChangeType); i < b.Len; i++ {
				if kind := string(kinds.Bytes(i)); (kind == "delete" || kind == "update_preimage") == gone {
					at = append(at, int32(i))
				}
			}
			return at == nil || yield(record.Run{Batch: b, At: at}.Pick(nil), nil)
		}
		version := func(b *deltalake.Batch) int64 { return b.Column(deltalake.CommitVersion).Longs[0] }
		next, stop := iter.Pull2(feed)
		defer stop()
		ahead, aheadErr, more := next()
		for b, err := range feed {
			for ; err == nil && more && aheadErr == nil && version(ahead) <= version(b); ahead, aheadErr, more = next() {
				if !pass(ahead, true) {
					return
				}
			}
			if err = cmp.Or(err, aheadErr); err != nil {
				yield(nil, err)
				return
			}
			if !pass(b, false) {
				return
			}
		}
	}
}

// whole reads the rows of a version as inserted ones.
func (r *reader) whole(at place) (place, error) {
	s, err := r.table.At(r.ctx, at.Version)
	if err != nil {
		return at, err
	}
	files := snapshotFiles(s, at.OldestFirst)
	from, err := r.openFiles(s, files)
	if err != nil {
		return at, err
	}
	r.announce(true, liveRows(files...)-at.Row)
	now := r.from(-1, at, s.Timestamp().UnixMicro())
	schema := (*deltalake.Schema)(nil)
	inserted := func(b *deltalake.Batch) error {
		if schema == nil {
			schema = &deltalake.Schema{Fields: append(b.Schema.Fields[:len(b.Schema.Fields):len(b.Schema.Fields)], changeFields...)}
		}
		kinds, versions, times := deltalake.NewVector(changeFields[0].Type), deltalake.NewVector(changeFields[1].Type), deltalake.NewVector(changeFields[2].Type)
		for range b.Len {
			kinds.AppendString("insert")
			versions.AppendLong(at.Version)
			times.AppendLong(now.micros)
		}
		return now.put(&deltalake.Batch{Schema: schema, Len: b.Len, Columns: append(b.Columns[:len(b.Columns):len(b.Columns)], kinds, versions, times)})
	}
	for _, f := range files {
		now.of = &weight{1, f.Size}
		if err := from.Next(r.ctx, inserted); err != nil {
			return at, err
		}
	}
	next := at.then(at.Version + 1)
	return next, r.put(piece{share: -1, next: next, end: true})
}
