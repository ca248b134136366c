package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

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

// Objects are copied concurrently, and so are the pieces of each. An object weighs its size, within bounds, so 2 large
// objects or 16 small ones are copied at a time. The reads hold at most 64 MiB, beside the buffers of the target store.
const (
	copyWeight  = 64 << 20
	leastWeight = 4 << 20
	mostWeight  = 32 << 20

	pieceBytes  = 2 << 20
	piecesAhead = 8
)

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
	copies, ctx := errgroup.WithContext(ctx)
	room := semaphore.NewWeighted(copyWeight)
	for _, p := range objects {
		weight := min(max(p.size, leastWeight), mostWeight)
		if err := room.Acquire(ctx, weight); err != nil {
			return nil, cmp.Or(copies.Wait(), err)
		}
		copies.Go(func() error {
			defer room.Release(weight)
			return to.Backoff().Rewrite(ctx, func() error { return s.copyPacked(ctx, to.Store, p) })
		})
	}
	if err := copies.Wait(); err != nil {
		return nil, err
	}
	return repacked, nil
}

// copyPacked makes one try to write an object of the copy.
func (s *Source) copyPacked(ctx context.Context, to objstore.Store, p *packedObject) error {
	var reads sync.WaitGroup
	defer reads.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body := &verifyingReader{epoch: s.Manifest.Epoch, files: p.files}
	body.start = func(next *piece) {
		reads.Go(func() {
			next.read <- objstore.ReadAt(ctx, s.Objects.Store, next.file.Object, next.data, next.file.Offset+next.from)
		})
	}
	err := to.Put(ctx, p.key, body, p.size)
	return cmp.Or(body.err, err) // a store need not pass on the error of the body that it was reading
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A piece is the part of a state file that one request reads.
type piece struct {
	file dataflow.FileRef
	from int64 // where it starts in the file
	data []byte
	read chan error // gets the outcome of the request
}

// A verifyingReader concatenates state files from the source, and reads ahead. It withholds the last bytes of a file
// whose checksum is wrong, so that a Put with a known size cannot succeed with it.
type verifyingReader struct {
	epoch dataflow.Epoch
	start func(*piece) // reads a piece in the background

	files     []dataflow.FileRef // those that are not yet requested to their end
	requested int64              // the bytes of files[0] that are
	ahead     []*piece           // requested, in order
	ready     []byte             // what is left of the last piece that has arrived
	sum       uint32             // the CRC-32C of its file so far
	err       error              // the first error, which every later Read returns
}

// Read implements io.Reader. It reports a missing or truncated object as a *CorruptError.
func (v *verifyingReader) Read(p []byte) (int, error) {
	for len(v.ready) == 0 && v.err == nil {
		if len(v.files) == 0 && len(v.ahead) == 0 {
			return 0, io.EOF
		}
		v.err = v.requestPieces()
		if v.err == nil {
			v.err = v.awaitPiece()
		}
	}
	n := copy(p, v.ready)
	v.ready = v.ready[n:]
	return n, v.err
}

// requestPieces starts reads until piecesAhead are under way, or all are.
func (v *verifyingReader) requestPieces() error {
	for len(v.files) > 0 && len(v.ahead) < piecesAhead {
		f := v.files[0]
		if f.Offset < 0 || f.Length < 0 {
			return v.corrupt(f, errors.New("the manifest gives it a negative offset or length"))
		}
		next := &piece{f, v.requested, make([]byte, min(pieceBytes, f.Length-v.requested)), make(chan error, 1)}
		v.start(next)
		v.ahead, v.requested = append(v.ahead, next), v.requested+int64(len(next.data))
		if v.requested == f.Length {
			v.files, v.requested = v.files[1:], 0
		}
	}
	return nil
}

// awaitPiece makes the next piece ready. If that ends a file, it checks the checksum first.
func (v *verifyingReader) awaitPiece() error {
	next, f := v.ahead[0], v.ahead[0].file
	v.ahead = slices.Delete(v.ahead, 0, 1)
	switch err := <-next.read; {
	case err == nil:
	case errors.Is(err, objstore.ErrNotFound):
		return v.corrupt(f, errors.New("it is missing"))
	case objstore.Retryable(err): // before the next case: a broken connection must not pass for a truncated object
		return err
	case errors.Is(err, objstore.ErrRange), errors.Is(err, io.ErrUnexpectedEOF):
		return v.corrupt(f, fmt.Errorf("it is shorter than %d bytes", f.Offset+f.Length))
	default:
		return err
	}
	if next.from == 0 {
		v.sum = 0
	}
	v.sum = crc32.Update(v.sum, castagnoli, next.data)
	if next.from+int64(len(next.data)) == f.Length && v.sum != f.CRC32C {
		return v.corrupt(f, fmt.Errorf("bytes %d to %d have the checksum %08x, and the manifest says %08x",
			f.Offset, f.Offset+f.Length, v.sum, f.CRC32C))
	}
	v.ready = next.data
	return nil
}

func (v *verifyingReader) corrupt(f dataflow.FileRef, err error) error {
	return &CorruptError{Object: f.Object, Epoch: v.epoch, Err: err}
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
