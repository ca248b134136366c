package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

// This file copies a checkpoint's state from one object store to another, to export or import a savepoint.
//
// An object in a checkpoint store holds many concatenated state files, and an incremental checkpoint may need only some
// of them. The copy repacks each object, and keeps only the files that the manifest lists:
//
//	source object [a|b|c], of which the manifest lists a and c  =>  state-000000.data [a|c]
//
// Invariants:
//   - The source is only read.
//   - Every file's checksum is verified on the way, and an object with a damaged file is never written completely.
//   - The same manifest always gives the same objects and offsets, so an interrupted copy can be repeated.

// A Source is a complete checkpoint to copy from, with the store in which its manifest's object keys are valid. That
// may be the cluster's own store, the store of another cluster, or a savepoint folder. It is unrelated to a job's
// sources.
type Source struct {
	Objects   Objects
	Manifest  *Manifest
	Committed bool // the sinks are known to have committed all output up to this checkpoint
}

// SourceAt returns the checkpoint at the key of a manifest or of an epoch's folder. It needs only the store, and no
// Raft log.
func (o Objects) SourceAt(ctx context.Context, key string) (*Source, error) {
	m, ref, err := o.LoadPath(ctx, key)
	if err != nil {
		return nil, err
	}
	finished, err := o.Finished(ctx, m, ref)
	if err != nil {
		return nil, err
	}
	// An adopted checkpoint has no prepared output, so nothing of it can be uncommitted.
	return &Source{Objects: o, Manifest: m, Committed: finished || m.Kind == Adopted}, nil
}

// A packedObject is an object of the copy. It holds the files that the manifest lists in one object of the source.
type packedObject struct {
	key   string
	files []dataflow.FileRef // with their locations in the source
	size  int64
}

// repack plans a copy below a folder. It returns the manifest of the copy, and the objects that must be written for it.
func repack(m *Manifest, folder string) (*Manifest, []*packedObject) {
	type extent struct {
		object         string
		offset, length int64
	}
	repacked := *m
	repacked.Parts = slices.Clone(m.Parts)
	var objects []*packedObject
	byKey, offsets := map[string]*packedObject{}, map[extent]int64{}
	for i := range repacked.Parts {
		repacked.Parts[i] = repacked.Parts[i].Clone()
		for j := range repacked.Parts[i].Files {
			f := &repacked.Parts[i].Files[j]
			if f.Object == "" {
				continue
			}
			to := byKey[f.Object]
			if to == nil {
				to = &packedObject{key: objstore.JoinKey(folder, fmt.Sprintf("state-%06d.data", len(objects)))}
				byKey[f.Object], objects = to, append(objects, to)
			}
			at := extent{f.Object, f.Offset, f.Length}
			_, listed := offsets[at]
			if !listed { // several parts may share a file after a rescale, and it is copied once
				offsets[at] = to.size
				to.files, to.size = append(to.files, *f), to.size+f.Length
			}
			f.Object, f.Offset = to.key, offsets[at]
		}
	}
	return &repacked, objects
}

// CopyFiles copies the state files of the checkpoint below a folder of another store, and returns a manifest that
// lists the copies. It verifies every file's checksum. A *CorruptError names a file that is damaged or missing.
func (s *Source) CopyFiles(ctx context.Context, to Objects, folder string) (*Manifest, error) {
	repacked, objects := repack(s.Manifest, folder)
	for _, p := range objects {
		err := to.Backoff().Rewrite(ctx, func() error {
			body := &verifyingReader{ctx: ctx, from: s, files: p.files}
			defer body.close()
			err := to.Store.Put(ctx, p.key, body, p.size)
			if body.err != nil { // a store need not pass on the error of the body that it was reading
				return body.err
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return repacked, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A verifyingReader concatenates state files from the source. It withholds the last bytes of a file whose checksum is
// wrong, so that a Put with a known size cannot succeed with it.
type verifyingReader struct {
	ctx   context.Context
	from  *Source
	files []dataflow.FileRef // those that are not yet read to their end

	open io.ReadCloser // reads files[0]; nil before its first byte
	left int64         // the unread bytes of files[0]
	sum  uint32        // the CRC-32C of the bytes of files[0] that were read
	err  error         // the first error, which every later Read returns
}

// Read implements io.Reader. It reports a missing or truncated object as a *CorruptError.
func (v *verifyingReader) Read(p []byte) (int, error) {
	if v.err != nil {
		return 0, v.err
	}
	if len(v.files) == 0 {
		return 0, io.EOF
	}
	f := v.files[0]
	n, err := v.read(f, p)
	switch {
	case err == nil:
		return n, nil
	case errors.Is(err, objstore.ErrNotFound):
		v.err = v.corrupt(f, errors.New("it is missing"))
	case objstore.Retryable(err): // before the next case: a broken connection must not pass for a truncated object
		v.err = err
	case errors.Is(err, objstore.ErrRange), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		v.err = v.corrupt(f, fmt.Errorf("it is shorter than %d bytes", f.Offset+f.Length))
	default:
		v.err = err
	}
	return 0, v.err
}

// read reads the next bytes of f, which is files[0], and checks the checksum at its end.
func (v *verifyingReader) read(f dataflow.FileRef, p []byte) (n int, err error) {
	if v.open == nil {
		if f.Offset < 0 || f.Length < 0 {
			return 0, v.corrupt(f, errors.New("the manifest gives it a negative offset or length"))
		}
		r, err := v.from.Objects.Store.GetRange(v.ctx, f.Object, f.Offset, f.Length)
		if err != nil {
			return 0, err
		}
		v.open, v.left, v.sum = r, f.Length, 0
	}
	if n, err = io.ReadFull(v.open, p[:min(int64(len(p)), v.left)]); err != nil {
		return 0, err
	}
	v.sum = crc32.Update(v.sum, castagnoli, p[:n])
	v.left -= int64(n)
	if v.left > 0 {
		return n, nil
	}
	v.close()
	if v.sum != f.CRC32C {
		return 0, v.corrupt(f, fmt.Errorf("bytes %d to %d have the checksum %08x, and the manifest says %08x", f.Offset, f.Offset+f.Length, v.sum, f.CRC32C))
	}
	v.files = v.files[1:]
	return n, nil
}

func (v *verifyingReader) corrupt(f dataflow.FileRef, err error) error {
	return &CorruptError{Object: f.Object, Epoch: v.from.Manifest.Epoch, Err: err}
}

func (v *verifyingReader) close() {
	if v.open != nil {
		_ = v.open.Close() // closing a reader loses nothing
		v.open = nil
	}
}

// Stage writes a manifest to a folder outside any pipeline's epochs. An imported savepoint waits there until a job
// adopts it.
func (o Objects) Stage(ctx context.Context, m *Manifest, folder string) (Ref, error) {
	b, hash, err := m.Encode()
	if err != nil {
		return Ref{}, err
	}
	ref := Ref{Epoch: m.Epoch, Kind: m.Kind, Key: objstore.JoinKey(folder, manifestName), Hash: hash, Bytes: int64(len(b))}
	return ref, o.putOnce(ctx, ref.Key, b)
}
