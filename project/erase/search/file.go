package search

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/state"
)

// This file takes one file apart, by its content, until it has cells, texts or packed rows. content.go searches those.
// Bytes that are none of these count as searched only where Weir itself has written them, because another program's
// format may be compressed.

const (
	blockBytes    = 8 << 20  // are requested and searched at once
	overlapBytes  = 64 << 10 // of a block without a line break are searched again with the next one
	maxNesting    = 6        // of archives, compression and Base64
	maxHeldBytes  = 1 << 30  // of a nested file that cannot be read as a stream
	maxExpansion  = 2000     // of a file by decompression
	encryptedMark = "weirseal1"
)

// A fileSearch is the search of one file.
type fileSearch struct {
	ctx    context.Context
	finder *erasure.Finder
	result model.SearchedFile
	counts map[model.Match]int64

	own    bool  // Weir has written the file, in a format of its own if it is binary
	budget int64 // the bytes that it may still expand to
	depth  int
}

// searchFile returns what there is to say of a file, which is nothing if all of it was read without a match.
func searchFile(
	ctx context.Context, f *erasure.Finder, store deltalake.Store, root string, file model.StoredFile,
) model.SearchedFile {
	s := &fileSearch{ctx: ctx, finder: f, counts: map[model.Match]int64{}, own: isWeirs(root, file.Path)}
	s.result.StoredFile, s.budget = file, blockBytes+maxExpansion*file.Size
	// The ledger has only hashes and redacted texts. Any short number occurs in those, and nobody may delete them.
	if root == model.LakeRoot && strings.HasPrefix(file.Path, erasure.Dir+"records/") {
		return s.result
	}
	// The folder of a partition is named after its value.
	for element := range strings.SplitSeq(file.Path, "/") {
		name, value, isPartition := strings.Cut(element, "=")
		if isPartition {
			f.Value([]byte(value), s.in(name))
		}
	}
	err := s.stored(store, file, place{ownNumbers: isBookkeeping(root, file.Path)})
	switch {
	case errors.Is(err, deltalake.ErrNotFound):
		return model.SearchedFile{StoredFile: file, Vanished: true}
	case err != nil:
		s.result.Unreadable = f.Redact(err.Error())
	}
	for m, count := range s.counts {
		m.Column, m.Count = f.Redact(m.Column), count
		s.result.Matches = append(s.result.Matches, m)
	}
	return s.result
}

// isWeirs reports whether only Weir writes a file. In the lake, the names of its own folders begin with an underscore.
func isWeirs(root, file string) bool {
	name := path.Base(file)
	return root == model.NodeRoot || root == model.CheckpointsRoot ||
		root == model.LakeRoot && file[0] == '_' && !strings.HasPrefix(file, "_trash/") ||
		strings.Contains("/"+file, "/_weir") ||
		// These have only row numbers or checksums.
		strings.HasPrefix(name, "deletion_vector_") || path.Ext(name) == ".crc"
}

// isBookkeeping reports whether the numbers in a file are sizes, offsets and the like, apart from those in statistics
// and in quoted records. They would match any short numeric identity.
func isBookkeeping(root, file string) bool {
	top, _, _ := strings.Cut(file, "/")
	return strings.Contains("/"+file, "/_delta_log/") || strings.Contains("/"+file, "/_weir") ||
		root == model.CheckpointsRoot && (top == "pipelines" || top == "journal") ||
		root == model.LakeRoot && (top+"/" == erasure.Dir || top+"/" == erasure.StatementsDir || top == "_audit")
}

// in returns the function that counts the matches in a column.
func (s *fileSearch) in(column string) func(model.Match) {
	return func(m model.Match) {
		m.Column = column
		s.counts[m]++
	}
}

func (s *fileSearch) opaque(column, reason string) {
	o := model.Opaque{Column: column, Reason: reason}
	if !slices.Contains(s.result.Opaque, o) {
		s.result.Opaque = append(s.result.Opaque, o)
	}
}

// stored searches a file of a store.
func (s *fileSearch) stored(store deltalake.Store, file model.StoredFile, at place) error {
	if file.Size <= blockBytes {
		// One request is enough, and it sees one version of a file that is being replaced.
		data, err := store.Get(s.ctx, file.Path)
		if err != nil {
			return err
		}
		return s.stream(bytes.NewReader(data), file.Path, at)
	}
	if path.Ext(file.Path) == ".parquet" {
		return s.parquet(store, file.Path, at)
	}
	whole := io.NewSectionReader(rangeReader{s.ctx, store, file.Path}, 0, file.Size)
	return s.stream(bufio.NewReaderSize(whole, blockBytes), file.Path, at)
}

// rangeReader implements io.ReaderAt for ranges within a file.
type rangeReader struct {
	ctx   context.Context
	store deltalake.Store
	path  string
}

func (r rangeReader) ReadAt(p []byte, offset int64) (int, error) {
	data, err := r.store.GetRange(r.ctx, r.path, offset, int64(len(p)))
	return copy(p, data), err
}

// stream searches the content of a file, or of a part of one. Its name may be empty.
func (s *fileSearch) stream(in io.Reader, name string, at place) error {
	s.depth++
	defer func() { s.depth-- }()
	if s.depth > maxNesting {
		return fmt.Errorf("it has more than %d layers of compression or encoding", maxNesting)
	}
	buffered := bufio.NewReaderSize(in, 16)
	head, _ := buffered.Peek(8) // the next read repeats an error
	starts := func(magic string) bool { return bytes.HasPrefix(head, []byte(magic)) }
	inner := strings.TrimSuffix(name, path.Ext(name))
	switch {
	case s.own && (path.Ext(name) == ".data" || path.Ext(name) == ".sst"):
		// Values have far more chance matches than keys, so a project can excuse them alone.
		inKeys, inValues := s.in("keys"), s.in("values")
		return state.EachStoredRow(s.ctx, buffered, func(key, value []byte) {
			s.finder.Key(key, inKeys)
			s.finder.Packed(value, inValues)
		})
	case s.own && starts("\x7fELF"): // the code of Weir or of a Go job, in which any short value occurs
		return nil
	case starts("\x1f\x8b\x08"):
		plain, err := gzip.NewReader(buffered)
		if err != nil {
			return err
		}
		return s.stream(s.bounded(plain), inner, at)
	case starts("\x28\xb5\x2f\xfd"):
		plain, err := zstd.NewReader(buffered, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return err
		}
		defer plain.Close()
		return s.stream(s.bounded(plain), inner, at)
	case starts("BZh") && bytes.HasSuffix(head, []byte("1AY&")):
		return s.stream(s.bounded(bzip2.NewReader(buffered)), inner, at)
	case starts("PK\x03\x04"):
		return s.held(buffered, func(data []byte) error { return s.zip(data, at) })
	case starts("PAR1"):
		return s.held(buffered, func(data []byte) error {
			store := deltalake.NewMemoryStore(func() time.Time { return time.Time{} })
			if err := store.Put(s.ctx, "file", data); err != nil {
				return err
			}
			return s.parquet(store, "file", at)
		})
	}
	return s.blocks(buffered, name, at)
}

// bounded returns a reader that fails when the file has expanded too far.
func (s *fileSearch) bounded(in io.Reader) io.Reader { return boundedReader{in, &s.budget} }

type boundedReader struct {
	in   io.Reader
	left *int64
}

func (r boundedReader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	*r.left -= int64(n)
	if *r.left < 0 {
		return n, fmt.Errorf("it expands to more than %d times its size", maxExpansion)
	}
	return n, err
}

// held reads all of a stream into memory, for a format that ends with its table of contents.
func (s *fileSearch) held(in io.Reader, search func([]byte) error) error {
	data, err := io.ReadAll(io.LimitReader(in, maxHeldBytes+1))
	switch {
	case err != nil:
		return err
	case len(data) > maxHeldBytes:
		return fmt.Errorf("it is an archive of more than %d MiB", maxHeldBytes>>20)
	}
	return search(data)
}

func (s *fileSearch) zip(data []byte, at place) error {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil && !errors.Is(err, zip.ErrInsecurePath) { // no entry is written anywhere
		return err
	}
	for _, entry := range archive.File {
		s.finder.Words([]byte(entry.Name), s.in(at.column))
		content, err := entry.Open()
		if err == nil {
			err = errors.Join(s.stream(s.bounded(content), entry.Name, at), content.Close())
		}
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Name, err)
		}
	}
	return nil
}

func (s *fileSearch) parquet(store deltalake.Store, file string, at place) error {
	for b, err := range deltalake.ReadParquet(s.ctx, store, file) {
		if err != nil {
			return err
		}
		for i, v := range b.Columns {
			s.vector(v, at.below(b.Schema.Fields[i].Name))
		}
	}
	return s.ctx.Err()
}

// blocks searches plain content in blocks that end with a line, if it has lines.
func (s *fileSearch) blocks(in io.Reader, name string, at place) error {
	var block bytes.Buffer
	for s.ctx.Err() == nil {
		_, err := io.CopyN(&block, in, blockBytes)
		if errors.Is(err, io.EOF) {
			s.block(block.Bytes(), name, at)
			return nil
		}
		if err != nil {
			return err
		}
		data := block.Bytes()
		end := bytes.LastIndexByte(data, '\n') + 1
		if end > 0 && utf8.Valid(data[:end]) {
			s.block(block.Next(end), name, at)
			continue
		}
		end = len(data) - 1
		for end > len(data)-utf8.UTFMax && !utf8.RuneStart(data[end]) { // a cut character would make text look binary
			end--
		}
		s.block(data[:end], name, at)
		end -= overlapBytes
		for n := 1; n < utf8.UTFMax && !utf8.RuneStart(data[end]); n++ {
			end--
		}
		block.Next(end)
	}
	return s.ctx.Err()
}

func (s *fileSearch) block(data []byte, name string, at place) {
	switch {
	case isText(data):
		s.document(data, at)
	case bytes.Contains(data, []byte(encryptedMark)):
		s.opaque(at.column, "it is encrypted")
	case name == "" || path.Ext(name) == ".rows":
		s.finder.Packed(data, s.in(at.column))
	case s.own: // such as the Raft log and an inbox, which have texts between binary headers
		s.text(data, at)
	default:
		s.finder.Packed(data, s.in(at.column))
		s.opaque(at.column, "its format is not known, and may be compressed")
	}
}

// isText tells UTF-8 from binary data, and from encodings such as UTF-16 and Latin-1.
func isText(data []byte) bool {
	return !slices.ContainsFunc(data, func(c byte) bool { return c < '\t' }) && utf8.Valid(data)
}
