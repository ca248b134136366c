package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"os"
	"path"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// An erasure covers the records that were written up to the time of its cut. The time of a file says nothing about its
// old records once it is modified again, so the cut also has the end of each file. A record before that end is as old as
// the file was then.

// maxCutFiles bounds the size of an erasure's record, which every source loads. Older files are rarely modified.
const maxCutFiles = 10_000

// Cut returns the time of the newest file, which needs no clock that agrees with that of the store, and the ends of the
// files.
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
	slices.SortFunc(files, func(a, b found) int { return cmp.Compare(stampOf(b.info).mod, stampOf(a.info).mod) })
	newest, ends := int64(0), map[string]erasure.FileEnd{}
	for _, f := range files[:min(len(files), maxCutFiles)] {
		now := stampOf(f.info)
		newest = max(newest, now.mod)
		if f.info.Mode().IsRegular() {
			ends[cutName(f.name)] = erasure.FileEnd{Modified: now.mod, Size: now.size, Sum: r.sumBefore(f.name, now.size)}
		}
	}
	return erasure.Cut{Time: time.UnixMicro(newest).UTC(), Path: path.Clean(r.whole(r.path)), Files: ends}, err
}

// cutName stands for a file in a cut, because its name may be that of the erased person.
func cutName(path string) string {
	sum := sha256.Sum256([]byte(path))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}

// sumBefore returns the checksum of the bytes before an offset of a local file. It is 0 if they cannot be read, and for
// other files, which would have to be downloaded.
func (r *reader) sumBefore(path string, offset int64) uint32 {
	if baseOf(r.disk) != "" || offset == 0 {
		return 0
	}
	file, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer file.Close()
	last := make([]byte, min(offset, markBytes))
	if _, err := file.ReadAt(last, offset-int64(len(last))); err != nil {
		return 0
	}
	return endOf(last).sum
}

// takeCut reports whether a cut is of the reader's files, and remembers it if so.
func (r *reader) takeCut(dataset string, cut erasure.Cut) bool {
	if cut.Path != path.Clean(r.pattern) && dataset != "files:"+path.Clean(r.env.Connector.Options["path"]) {
		return false
	}
	r.cuts = append(r.cuts, cut)
	return true
}

// An age says by when the records of a file were written.
type age struct {
	all   int64             // Unix microseconds
	parts []erasure.FileEnd // that are older
	plain bool              // the offsets of records are those in the file; if not, each of them may be in any part
}

// findAge sets the age of the visit's file. Where it is not certain which records a kept file had at a cut, all of them
// count as old, because it is still the same input. Otherwise, a file with other content is a new one.
func (v *visit) findAge() error {
	if v.filter == nil {
		return nil
	}
	info, err := v.disk.Stat(v.path)
	if err != nil {
		return err
	}
	v.age = age{all: stampOf(info).mod}
	kept, born := v.after == afterKeep && !v.repeats, v.idOf(v.path).Born/1000
	for _, cut := range v.cuts {
		switch end, listed := cut.Files[cutName(v.path)]; {
		case listed && end.Size == 0:
		case listed && end.Sum != 0 && end.Sum == v.sumBefore(v.path, end.Size):
			v.age.parts = append(v.age.parts, end)
		case listed && kept:
			v.age.all = min(v.age.all, end.Modified)
		case !listed && kept && born != 0 && born < cut.Time.UnixMicro(): // it was renamed, or the cut lacks it
			v.age.all = min(v.age.all, cut.Time.UnixMicro())
		}
	}
	return nil
}

// recordAt returns the position of the record that starts at an offset of the text.
func (c *chunk) recordAt(line, offset int64) erasure.Position {
	written := c.age.all
	for _, part := range c.age.parts {
		if !c.age.plain || offset < part.Size {
			written = min(written, part.Modified)
		}
	}
	return erasure.Position{Split: c.path, Offset: line, Modified: time.UnixMicro(written)}
}

// filters reports whether the head begins with a record from before an erasure.
func (r *reader) filters() bool {
	return r.filter != nil && r.filter.Covers(r.head.recordAt(0, r.head.at))
}

// dropsLine reports whether a record of the head, which was decoded into the row at p, is of an erased person.
func (r *reader) dropsLine(at erasure.Position, p unsafe.Pointer, record []byte) bool {
	text := r.head.rows.letterText(record) // with the cells that a query does not read
	if c := r.columns; c != nil && c.format == nil {
		if c.json == nil {
			c.json = jsoncodec.ForRows()
		}
		var err error
		if text, err = c.json.Append(nil, p); err != nil {
			return r.filter.DropsRejected(at, nil, record)
		}
	}
	return r.filter.Drops(at, p, text)
}
