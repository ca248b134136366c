package driver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/stream/spi"
)

// DropLines rewrites the JSON files that a sink has published without some lines, and counts those. Each file is
// replaced atomically. left says why such lines may stay.
func (s Sink) DropLines(
	ctx context.Context, env spi.Env, drop func(line []byte) bool,
) (count int64, left []string, _ error) {
	cfg, err := s.readIn(env)
	if err != nil {
		return 0, nil, err
	}
	defer cfg.close()
	onServer, _ := cfg.disk.(remote)
	if cfg.Format != "json" || onServer.base != "" {
		return 0, []string{"only JSON files in a local folder or a bucket are purged"}, nil
	}
	if cfg.interval > 0 {
		left = append(left, "with roll_interval, its open files are not purged")
	}
	skipped := skipList{}
	files, err := cfg.disk.Search(path.Join(cfg.folder, glob.Deep, "*"), skipped)
	if err != nil {
		return 0, nil, err
	}
	others := false
	for name := range skipped {
		others = others || path.Base(name) != pendingFolder
	}
	for _, f := range files {
		switch {
		case ctx.Err() != nil:
			return count, nil, ctx.Err()
		case f.info.IsDir() || f.info.Size() == 0:
		case !strings.HasSuffix(f.name, cfg.Suffix):
			others = true
		default:
			n, err := cfg.dropLines(f, drop)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return count, nil, fmt.Errorf("%s: %w", path.Base(f.name), err)
			}
			count += n
		}
	}
	if others {
		left = append(left, "it has hidden folders or other files than *"+cfg.Suffix+", which are not purged")
	}
	return count, left, nil
}

func (c *sinkConfig) dropLines(f found, drop func([]byte) bool) (int64, error) {
	in, err := c.disk.Open(f.name)
	if err != nil {
		return 0, err
	}
	defer in.Close()
	kept, err := tempFile()
	if err != nil {
		return 0, err
	}
	defer kept.Close()
	buffer := bufio.NewWriter(kept)
	out, err := c.newLineEncoder(buffer)
	if err != nil {
		return 0, err
	}
	count, err := c.copyLines(out.out, in, drop)
	if err = errors.Join(err, out.Close(), buffer.Flush()); err != nil || count == 0 {
		return 0, err
	}
	if store, ok := c.disk.(*objects); ok {
		return count, store.put(f.name, kept, out.Size())
	}
	return count, replaceFile(f, io.NewSectionReader(kept, 0, out.Size()))
}

// copyLines decompresses a file, and returns how many lines it has left out.
func (f fileFormat) copyLines(to io.Writer, from io.Reader, drop func([]byte) bool) (count int64, err error) {
	switch f.Compression {
	case "gzip":
		from, err = gzip.NewReader(from)
	case "zstd":
		from, err = zstd.NewReader(from, zstd.WithDecoderConcurrency(1)) // which starts no goroutine
	}
	for lines := bufio.NewReader(from); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		if drop(line) {
			count++
		} else if _, err := to.Write(line); err != nil {
			return 0, err
		}
	}
	if errors.Is(err, io.EOF) {
		return count, nil
	}
	return 0, err
}

// replaceFile gives a local file new content.
func replaceFile(f found, content io.Reader) error {
	folder, name := path.Split(f.name)
	next, err := os.OpenFile(folder+"."+name+".new", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, f.info.Mode())
	if err != nil {
		return err
	}
	_, err = io.Copy(next, content)
	if err = errors.Join(err, next.Chmod(f.info.Mode()), next.Sync(), next.Close()); err != nil {
		return errors.Join(err, os.Remove(next.Name()))
	}
	return errors.Join(os.Rename(next.Name(), f.name), local{}.Sync(folder))
}
