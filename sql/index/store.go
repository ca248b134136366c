package index

// A store is a multiset of rows, and for each data file a list of the rows that came from it.
//
//	r KEY 1         head: one row of a key, and how many further entries the key has
//	r KEY 0 HASH    each further row
//	f FILE          a data file, as JSON
//	p FILE CHUNK    for 64 rows of a file: number within the chunk, HASH, and length and bytes of "r KEY"
//	d FILE CHUNK    which of those rows are deleted, as 64 bits
//	s               the shape and the version, as JSON; missing while an update of several batches is under way
//
// So a unique key takes one point read, and updating it leaves no tombstone to step over. A deletion vector finds its
// rows without the data file. A row does not know its file, so compacting the table does not rewrite it.
//
// There is no write-ahead log. Pebble flushes batches whole and in order, so a crash leaves a prefix of them.

import (
	"encoding/binary"
	"encoding/json"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/scratchfs"
	"github.com/weirstream/weir/sql/internal/tablediff"
)

const (
	rowTag      = 'r'
	fileTag     = 'f'
	positionTag = 'p'
	deletedTag  = 'd'
	stateTag    = 's'

	furtherMark = 0
	headMark    = 1

	memtableBytes = 4 << 20
	lowestLevel   = 6  // of Pebble
	chunkRows     = 64 // a word of a deltalake.RowBitmap
)

var errDamaged = errors.New("the local copy is damaged")

// limits are the sizes of the parts of an update.
type limits struct{ batchBytes, runBytes, tableBytes int }

var defaultLimits = limits{batchBytes: 1 << 20, runBytes: 8 << 20, tableBytes: 32 << 20}

// An environment is what the stores of a Set share.
type environment struct {
	fs    vfs.FS
	cache *pebble.Cache // memtables count against it
	limits
}

type state struct {
	Shape    string                `json:"shape"` // "": there is no version
	Version  deltalake.Fingerprint `json:"version"`
	LastFile uint64                `json:"last_file"`
}

type file struct {
	tablediff.File
	Chunks int `json:"chunks"` // there is no list of positions beyond them

	id uint64
}

func (f *file) key(tag byte) []byte { return binary.BigEndian.AppendUint64([]byte{tag}, f.id) }

func (f *file) chunkKey(tag byte, chunk int) []byte {
	return binary.BigEndian.AppendUint32(f.key(tag), uint32(chunk))
}

// A store belongs to its follower. Lookups use only snapshots of db.
type store struct {
	environment
	dir   string
	db    *pebble.DB
	state state
	files []*file
	torn  bool // db has a part of an update
}

// openStore opens the store in a folder if that has a whole version in some shape, and otherwise an empty one.
func openStore(env environment, dir, shape string) (*store, error) {
	s := &store{environment: env, dir: dir}
	if _, err := env.fs.Stat(dir); err == nil && s.open() == nil {
		if s.load() == nil && s.state.Shape == shape {
			return s, nil
		}
		_ = s.db.Close() // it is deleted anyway
	}
	if err := env.fs.RemoveAll(dir); err != nil {
		return nil, err
	}
	s = &store{environment: env, dir: dir}
	if err := s.open(); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *store) open() (err error) {
	s.db, err = pebble.Open(s.dir, s.options())
	return err
}

func (s *store) options() *pebble.Options {
	o := &pebble.Options{
		FS: s.fs, Cache: s.cache, DisableWAL: true, MemTableSize: memtableBytes, Logger: scratchfs.QuietLog{},
		FormatMajorVersion: pebble.FormatNewest,
		// By default, Pebble ends the process. The reader gets the error too.
		EventListener: &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}},
	}
	// In a large index, most lookups read a block from the system's cache. So blocks are small and not compressed.
	// The lower levels inherit the options of the first.
	o.Levels[0] = pebble.LevelOptions{BlockSize: 2 << 10, IndexBlockSize: 8 << 10, FilterPolicy: bloom.FilterPolicy(10)}
	o.Levels[lowestLevel].FilterPolicy = pebble.NoFilterPolicy // most keys are there
	o.ApplyCompressionSettings(func() pebble.DBCompressionSettings { return pebble.DBCompressionNone })
	o.EnsureDefaults()
	return o
}

func (s *store) load() error {
	err := scan(s.db, []byte{stateTag}, func(_, value []byte) error { return json.Unmarshal(value, &s.state) })
	if err != nil {
		return err
	}
	return scan(s.db, []byte{fileTag}, func(id, value []byte) error {
		if len(id) != 8 {
			return errDamaged
		}
		f := &file{id: binary.BigEndian.Uint64(id)}
		s.files = append(s.files, f)
		if err := json.Unmarshal(value, f); err != nil {
			return err
		}
		return scan(s.db, f.key(deletedTag), func(chunk, word []byte) error {
			if len(chunk) != 4 || len(word) != 8 {
				return errDamaged
			}
			gap := int(binary.BigEndian.Uint32(chunk)) - len(f.Deleted)
			f.Deleted = append(append(f.Deleted, make([]uint64, gap)...), binary.BigEndian.Uint64(word))
			return nil
		})
	})
}

// scan calls f with the rest of each key that has a prefix. No such rest begins with 0xff.
func scan(r pebble.Reader, prefix []byte, f func(rest, value []byte) error) error {
	n := len(prefix)
	it, err := r.NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: append(prefix[:n:n], 0xff)})
	if err != nil {
		return err
	}
	for ok := it.First(); ok && err == nil; ok = it.Next() {
		err = f(it.Key()[n:], it.Value())
	}
	return errors.Join(err, it.Close())
}

// get copies the value of a key into a buffer. It is empty if the key is missing.
func get(r pebble.Reader, key, buffer []byte) ([]byte, error) {
	value, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return buffer[:0], nil
	} else if err != nil {
		return nil, err
	}
	buffer = append(buffer[:0], value...)
	return buffer, closer.Close()
}
