package bench

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/objstore/s3"
)

// A bucket is a folder on S3. The cluster reaches it through a meter, and the benchmark directly.
type bucket struct {
	direct objstore.Store
	meter  *meter.Meter
	server http.Server
	root   *url.URL // through the meter
	prefix string   // of the keys in the meter's log
	env    []string // for the cluster's processes

	backdate atomic.Int64 // how old the built-in server makes new objects, as a time.Duration
}

// openBucket uses a new folder below a location, or memory if that is empty.
func openBucket(ctx context.Context, location string) (*bucket, error) {
	b := &bucket{meter: meter.New(0), root: &url.URL{Scheme: "s3", Host: "bench"}}
	if location == "" {
		b.direct = objstore.NewMem(b.now)
		b.server.Handler = b.meter.Handler(meter.Server(b.direct))
		b.env = []string{"AWS_ACCESS_KEY_ID=bench", "AWS_SECRET_ACCESS_KEY=" + rand.Text()}
	} else if err := b.connect(ctx, location); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	go b.server.Serve(listener)
	options, endpoint := b.root.Query(), "http://"+listener.Addr().String()
	options.Set("endpoint", endpoint)
	options.Del("path_style")
	b.root.RawQuery, b.env = options.Encode(), append(b.env, "AWS_ENDPOINT_URL="+endpoint)
	return b, nil
}

func (b *bucket) connect(ctx context.Context, location string) error {
	var endpoint *url.URL
	root, err := url.Parse(location)
	if err == nil {
		endpoint, err = url.Parse(root.Query().Get("endpoint"))
	}
	if err != nil || root.Scheme != "s3" || endpoint.Host == "" {
		return fmt.Errorf("--s3 %s: want s3://BUCKET/FOLDER?endpoint=http://HOST:PORT", objstore.Redact(location))
	}
	b.root = root.JoinPath("weir-bench-" + rand.Text())
	b.prefix = strings.Trim(b.root.Path, "/") + "/"
	b.server.Handler = b.meter.Handler(meter.Proxy(endpoint))
	if b.direct, err = s3.Open(ctx, b.root); err != nil {
		return err
	}
	_, err = b.direct.List(ctx, "", "", 1)
	return err
}

// close deletes what the benchmark wrote to the user's server.
func (b *bucket) close(ctx context.Context) error {
	if err := b.server.Shutdown(ctx); err != nil || b.prefix == "" {
		return err
	}
	for o, err := range objstore.All(ctx, b.direct, "", "") {
		if err == nil {
			err = b.direct.Delete(ctx, o.Key)
		}
		if err != nil {
			return err
		}
	}
	return b.direct.Close()
}

func (b *bucket) now() time.Time { return clock.Wall().Now().Add(-time.Duration(b.backdate.Load())) }

func (b *bucket) url(folder string) string { return b.root.JoinPath(folder).String() }

func (b *bucket) table(ctx context.Context, name string) (*deltalake.Table, error) {
	store := deltalake.Sub(tablestore.Adapt(b.direct, objstore.Backoff{}), "lake/"+name)
	return deltalake.Open(ctx, store, deltalake.TableOptions{})
}

// sums returns the sum of a table's column n for each value of k.
func (b *bucket) sums(ctx context.Context, name string) (map[int64]int64, error) {
	t, err := b.table(ctx, name)
	if err != nil {
		return nil, err
	}
	sums := map[int64]int64{}
	for batch, err := range t.Latest().Scan(ctx, deltalake.ScanOptions{Columns: []string{"k", "n"}}) {
		if err != nil {
			return nil, err
		}
		for _, row := range record.All(batch) {
			sums[row.Value(0).Int] += row.Value(1).Int
		}
	}
	return sums, nil
}

func logEntry(version int64) string { return fmt.Sprintf("_delta_log/%020d.json", version) }

// extendLog appends n entries to a table's log, and writes a Delta checkpoint of the last.
func (b *bucket) extendLog(ctx context.Context, name string, n int, entry func(int64) ([]byte, error)) error {
	t, err := b.table(ctx, name)
	if err != nil {
		return err
	}
	for i := range int64(n) {
		version := t.Latest().Version() + 1 + i
		text, err := entry(version)
		if err == nil {
			err = t.Store().PutIfAbsent(ctx, logEntry(version), text)
		}
		if err != nil {
			return err
		}
	}
	if t, err = b.table(ctx, name); err != nil {
		return err
	}
	return t.WriteCheckpoint(ctx, t.Latest())
}

// padLog appends n commits that change no rows. Those of a view have its record, as if its job had made them.
func (b *bucket) padLog(ctx context.Context, name string, n int) error {
	t, err := b.table(ctx, name)
	if err != nil {
		return err
	}
	own, err := view.RecordOf(t.Latest())
	if err != nil {
		return err
	}
	return b.extendLog(ctx, name, n, func(version int64) ([]byte, error) {
		entry := fmt.Appendf(nil, `{"commitInfo":{"timestamp":%d,"operation":"OPTIMIZE"}}`+"\n", b.now().UnixMilli())
		if own == nil {
			return entry, nil
		}
		own.Version = version
		text, err := json.Marshal(own)
		const action = `{"domainMetadata":{"domain":%q,"configuration":%q,"removed":false}}` + "\n"
		return fmt.Appendf(entry, action, view.Domain, text), err
	})
}

// repeatInsert repeats version 1 of a table n times, each time with a copy of its one file.
func (b *bucket) repeatInsert(ctx context.Context, name string, n int) error {
	folder := "lake/" + name + "/"
	text, err := objstore.ReadAll(ctx, b.direct, folder+logEntry(1))
	if err != nil {
		return err
	}
	file := regexp.MustCompile(`[^"]+\.parquet`).Find(text)
	return b.extendLog(ctx, name, n, func(version int64) ([]byte, error) {
		copied := fmt.Sprintf("part-%d.parquet", version)
		return bytes.ReplaceAll(text, file, []byte(copied)), b.direct.Copy(ctx, folder+copied, folder+string(file))
	})
}

// A tableCommit is a commit that brought newer events.
type tableCommit struct {
	at, newest time.Time // of the commit, and of its newest event
	bytes      int64
}

var logEntryKey = regexp.MustCompile(`/_delta_log/\d+\.json$`)

// commits finds those of a table among requests.
func (b *bucket) commits(ctx context.Context, name string, log meter.Log) (all []tableCommit, _ error) {
	var seen int64
	for _, r := range log.Matching("lake/" + name + "/").Of(meter.Put) {
		if r.Failed || !logEntryKey.MatchString(r.Key) {
			continue
		}
		text, err := objstore.ReadAll(ctx, b.direct, strings.TrimPrefix(r.Key, b.prefix))
		newest, parseErr := newestEvent(text)
		if err := errors.Join(err, parseErr); err != nil {
			return nil, fmt.Errorf("bench: read %s: %w", r.Key, err)
		}
		if newest > seen {
			all, seen = append(all, tableCommit{r.At, time.UnixMilli(newest), r.Bytes}), newest
		}
	}
	return all, nil
}

// newestEvent returns the highest t of the rows that a log entry adds, or 0.
func newestEvent(entry []byte) (newest int64, _ error) {
	for line := range bytes.Lines(entry) {
		var action struct {
			Add struct {
				DataChange bool
				Stats      string
			}
		}
		var stats struct{ MaxValues struct{ T int64 } }
		err := json.Unmarshal(line, &action)
		if action.Add.DataChange {
			err = json.Unmarshal([]byte(action.Add.Stats), &stats)
		}
		if err != nil {
			return 0, err
		}
		newest = max(newest, stats.MaxValues.T)
	}
	return newest, nil
}

var varying = regexp.MustCompile(`^.*[0-9A-Z][^.]*`)

// objectKind replaces the parts of a key that differ between objects of one kind. They have digits or capitals:
// lake/v1/_delta_log/007.json becomes lake/*/_delta_log/*.json.
func objectKind(key string) string {
	parts := strings.Split(key, "/")
	for i, part := range parts {
		parts[i] = varying.ReplaceAllString(part, "*")
	}
	return path.Join(parts...)
}
