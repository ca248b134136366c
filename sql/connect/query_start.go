package connect

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/lifecycle"
	"github.com/weirstream/weir/sql/connect/wire"
)

const (
	checkpointsSetting = "spark.sql.streaming.checkpointLocation"
	staticRefreshEvery = time.Minute
)

// stagingProperties keep the history of a staging table short. The versions that wait are kept all the same.
var stagingProperties = map[string]string{
	"delta.logRetentionDuration": "interval 1 hours", "delta.deletedFileRetentionDuration": "interval 1 hours",
}

// startQuery is writeStream.start.
func (s *session) startQuery(ctx context.Context, m *wire.WriteStream) (*wire.WriteStreamResult, error) {
	if !s.server.private() && s.server.MaySubmit == nil {
		return nil, errors.New("this server has no cluster for streams: start it with --job-manager, or use weir run")
	}
	if err := s.mayRunCode(ctx); err != nil { // the cluster refuses the job only after the location was claimed
		return nil, err
	}
	all := &s.queries
	all.starting.Lock()
	defer all.starting.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	all.mu.Lock()
	all.cancelStart = cancel
	all.mu.Unlock()

	q := &streamingQuery{session: s, endCall: func() {}}
	var o lifecycle.Options
	err := s.do(ctx, func(r *request) (err error) {
		o, err = q.plan(r, *m)
		return err
	})
	if err == nil {
		err = all.makeWay(&o)
	}
	if err == nil {
		q.Query, err = lifecycle.Start(ctx, o)
	}
	if err != nil {
		return nil, err
	}
	all.add(q)
	if q.sink == "memory" {
		if err := s.do(ctx, q.createMemoryTable); err != nil {
			q.Stop(nil)
			return nil, err
		}
	}
	if q.function != nil {
		s.server.sessions.live.Go(q.superviseWorker)
	} else if q.job.staged && !q.inScript {
		go q.stopAfter(q.deliverAll)
	}
	if q.job.refresh != nil {
		go q.stopAfter(q.refreshStatic)
	}
	return &wire.WriteStreamResult{QueryID: q.id(), Name: q.Name}, nil
}

// makeWay stops the session's own earlier run of a query without a failure, as Spark does.
func (all *queries) makeWay(o *lifecycle.Options) error {
	running := all.active()
	if o.Name != "" && slices.ContainsFunc(running, func(q *streamingQuery) bool { return q.Name == o.Name }) {
		return wire.Errorf(wire.IllegalArgumentException, "",
			"a query with the name %s is already active in this session: stop it, or choose another name", o.Name)
	}
	for _, q := range running {
		if q.Location.ID == o.Location.ID {
			q.Stop(nil)
		}
	}
	return nil
}

// plan decides about the query, and writes nothing.
func (q *streamingQuery) plan(r *request, m wire.WriteStream) (o lifecycle.Options, err error) {
	overwrites := strings.EqualFold(m.OutputMode, "complete") && r.sinkFormat(&m) == "delta"
	if m.Options, err = r.declaredOptions("writeStream", r.sinkFormat(&m), m.Options, overwrites); err != nil {
		return o, err
	}
	options := newIOOptions(m.Options)
	o.Name, o.Finite, o.Log = cmp.Or(m.QueryName, options.take("queryName")), m.Once || m.AvailableNow, r.server.Log
	if o.Interval, err = triggerInterval(&m); err != nil {
		return o, err
	}
	if err := q.chooseSink(r, &m, options, o.Name); err != nil {
		return o, err
	}
	client, err := r.server.Cluster(r.token)
	if err != nil {
		return o, err
	}
	o.Cluster = client
	if err := q.locate(r, client, &o, options.take("checkpointLocation")); err != nil {
		return o, err
	}
	staging, err := r.jobLocation(o.Location.Path + "/" + o.Location.Staging())
	if err != nil {
		return o, err
	}
	delete(m.Options, scriptOption)
	q.job, err = r.planStream(&m, streamOptions{
		name: o.Location.Pipeline, staging: staging, properties: stagingProperties,
		sinkOptions: map[string]string{"add_columns": "true"},
	})
	if err != nil {
		return o, err
	}
	job := q.job
	o.Script, o.Sources, o.Sink, o.Watermarked, o.Limited = job.script, job.sources, job.sink, job.watermarked, job.limited
	o.Prepare = func(ctx context.Context) error { return q.session.do(ctx, job.prepare) }
	if q.sink == "memory" && job.mode != "complete" && o.Location.Started {
		return o, wire.Analysisf("", "the sink memory cannot recover from %s: delete it to start over", o.Location.Path)
	}
	if job.staged {
		o.Output.Mode = job.mode
		for _, f := range job.fields {
			o.Output.Columns = append(o.Output.Columns, f.Name+" "+frames.NullableText(f.Type))
		}
	}
	return o, nil
}

// triggerInterval returns 0 for a trigger that has none.
func triggerInterval(m *wire.WriteStream) (time.Duration, error) {
	if m.ContinuousCheckpointInterval != "" || m.RealTimeBatchDuration != "" {
		return 0, wire.Unsupported("the triggers continuous and realTime", "use a short processingTime")
	}
	text := strings.TrimPrefix(strings.ToLower(cmp.Or(m.ProcessingTimeInterval, "0")), "interval ")
	interval, err := duration.Parse(strings.TrimSpace(text))
	if err != nil || interval < 0 {
		return 0, wire.Errorf(wire.IllegalArgumentException, "",
			"processingTime %q is no interval such as '10 seconds'", m.ProcessingTimeInterval)
	}
	return interval, nil
}

// locate opens the checkpoint location. given may be empty.
func (q *streamingQuery) locate(r *request, client ClusterClient, o *lifecycle.Options, given string) (err error) {
	if root, _ := r.config.get(checkpointsSetting); given == "" && root != "" {
		given = root + "/" + cmp.Or(o.Name, uuid.NewString())
	}
	at, name := "", cmp.Or(o.Name, q.sink)
	switch {
	case given != "":
		if at, err = r.location(given); err == nil {
			name, err = filepath.Base(at), r.mayCheckpointAt(at)
		}
	case slices.Contains([]string{foreachBatchSink, "console", "memory", "noop"}, q.sink):
		at, err = r.temporaryCheckpoint(client, o)
	default:
		err = wire.Analysisf("CHECKPOINT_LOCATION_NOT_SPECIFIED",
			"checkpointLocation must be specified: set that option, or %s", checkpointsSetting)
	}
	if err != nil {
		return err
	}
	// The store outlives the request.
	store, err := urlstore.Open(context.WithoutCancel(r.ctx), catalog.Reach(r.server.SQL.Lake, at))
	if err != nil {
		return err
	}
	if o.Location, err = lifecycle.OpenLocation(r.ctx, store, at, name, r.key.user); err != nil {
		return err
	}
	o.Anchor, err = r.jobLocation(at + "/" + o.Location.Anchor())
	return err
}

// temporaryCheckpoint returns a new location in the lake, and sets o.Discard.
func (r *request) temporaryCheckpoint(client ClusterClient, o *lifecycle.Options) (string, error) {
	who, err := client.Me(r.ctx)
	if err != nil {
		return "", lifecycle.NeedsCluster(err)
	}
	lake, _ := r.lakeFolder()
	names, err := catalog.Open(context.WithoutCancel(r.ctx), cmp.Or(r.server.SQL.Lake, lake), clock.Wall())
	if err != nil {
		return "", err
	}
	folder := catalog.StreamFolder(who, uuid.NewString())
	o.Discard = func(ctx context.Context) error { // the cluster expires only the folders in its own lake
		return errors.Join(names.DeleteFolder(ctx, folder), names.ExpireStreams(ctx))
	}
	return lake + "/" + folder, nil
}

// mayCheckpointAt asks for the grants of the database in whose folder a location of a shared server lies.
func (r *request) mayCheckpointAt(at string) error {
	if r.server.Who == nil {
		return nil
	}
	who, err := r.server.Who(r.ctx, r.token())
	if err != nil {
		return err
	}
	names, err := catalog.Open(r.ctx, r.server.SQL.Lake, clock.Wall())
	if err != nil {
		return err
	}
	rights, err := names.Rights(r.ctx)
	if err != nil {
		return err
	}
	lake, _ := r.lakeFolder()
	database, _, _ := strings.Cut(strings.TrimPrefix(catalog.Canonical(at), lake+"/"), "/")
	return rights.May(who, database, catalog.Create, catalog.Modify)
}

// stopAfter runs a task that lasts as long as the query, which fails with it.
func (q *streamingQuery) stopAfter(task func() error) {
	err := task()
	if q.session.ctx.Err() != nil {
		err = nil
	}
	q.Stop(err)
}

func (q *streamingQuery) refreshStatic() error {
	for {
		select {
		case <-q.Done():
			return nil
		case <-clock.After(clock.Wall(), staticRefreshEvery):
		}
		if err := q.session.do(q.session.ctx, q.job.refresh); err != nil {
			return err
		}
	}
}
