package driver

import (
	"context"
	"path"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// Cut returns the time of the newest file, which needs no clock that agrees with that of the store.
func (s Source) Cut(ctx context.Context, env spi.Env) (erasure.Cut, error) {
	o, err := option.Read(sourceWho, sourceOptions, env.Connector.Options, nil)
	if err != nil {
		return erasure.Cut{}, err
	}
	r := &reader{env: env}
	if r.disk, r.path, err = s.placeOf(o.In(env)); err != nil {
		return erasure.Cut{}, err
	}
	defer r.closePlace()
	files, err := r.disk.Find(r.path)
	newest := int64(0)
	for _, f := range files {
		newest = max(newest, stampOf(f.info).mod)
	}
	return erasure.Cut{Time: time.UnixMicro(newest).UTC(), Path: path.Clean(r.whole(r.path))}, err
}

// hasCut reports whether a cut is of the reader's files.
func (r *reader) hasCut(dataset string, cut erasure.Cut) bool {
	return cut.Path == path.Clean(r.pattern) || dataset == "files:"+path.Clean(r.env.Connector.Options["path"])
}

// put is reader.put with the time of the file.
func (v *visit) put(c chunk) error {
	c.modified = v.modified
	return v.reader.put(c)
}

func (c *chunk) recordAt(line int64) erasure.Position {
	return erasure.Position{Split: c.path, Offset: line, Modified: c.modified}
}

// filters reports whether the head is from before an erasure.
func (r *reader) filters() bool { return r.filter.Covers(r.head.recordAt(0)) }

// dropsLine reports whether a record of the head, which was decoded into the row at p, is of an erased person.
func (r *reader) dropsLine(line int64, p unsafe.Pointer, record []byte) bool {
	text := r.head.rows.letterText(record) // with the cells that a query does not read
	if c := r.columns; c != nil && c.format == nil {
		if c.json == nil {
			c.json = jsoncodec.ForRows()
		}
		var err error
		if text, err = c.json.Append(nil, p); err != nil {
			return r.filter.DropsRejected(r.head.recordAt(line), nil, record)
		}
	}
	return r.filter.Drops(r.head.recordAt(line), p, text)
}
