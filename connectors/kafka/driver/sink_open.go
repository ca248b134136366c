package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Separable implements spi.Separable: a subtask fences only transactional ids with its own index.
func (Sink) Separable(dataflow.Connector) bool { return true }

// OpenWriter checks topic, cluster and declaration and makes the writer of one
// subtask.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w, err := s.writer(env)
	if err != nil {
		return nil, err
	}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	if err := w.prepareOpen(ctx, s.Producers, restored); err != nil {
		w.cancel()
		w.protocols.close()
		return nil, err
	}
	go w.sendAgain()
	if w.claim != nil {
		w.claimed.Go(func() {
			if err := w.claim.keep(w.ctx); err != nil {
				w.lost(err)
			}
		})
	}
	return w, nil
}

// Probe implements spi.Prober.
func (s Sink) Probe(ctx context.Context, env spi.Env) error {
	w, err := s.writer(env)
	if err != nil {
		return err
	}
	defer w.protocols.close()
	w.cfg.startup = min(w.cfg.startup, probeWithin)
	_, known, err := w.look(ctx)
	if err == nil && known != nil {
		err = known.fits(ctx, w.clock, w.cfg)
	}
	if err != nil {
		return err
	}
	return w.readLimits(ctx)
}

// writer makes a writer that has asked nobody yet.
func (s Sink) writer(env spi.Env) (*writer, error) {
	cfg, err := readSink(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	w := &writer{env: env, cfg: cfg, clock: s.clock(), markerTry: cmp.Or(s.markerTry, markerTry), ids: cfg.ids, broken: make(chan struct{}), over: make(chan struct{})}
	w.closeWithin = cmp.Or(s.closeWithin, closeWithin)
	if w.protocols, err = newProtocols(cfg.props, env); err != nil {
		return nil, err
	}
	w.raw = w.protocols.common()
	return w, nil
}

// look finds the topic, and makes what encodes rows for it.
func (w *writer) look(ctx context.Context) (partitions int, known *registered, err error) {
	if partitions, err = w.partitions(ctx); err != nil {
		return 0, nil, err
	}
	if w.enc, err = newEncoder(w.env, w.cfg, partitions); err != nil {
		return 0, nil, err
	}
	if columns := w.env.Connector.Options[avroColumnsOption]; columns != "" {
		known, err = newRowRegistered(columns, w.env.Connector.Options[givenSchemaOption], w.cfg.props)
	} else {
		known, err = newRegistered(w.env.Connector.Format, w.cfg.props, w.env.Elem)
	}
	return partitions, known, err
}

func (w *writer) prepareOpen(ctx context.Context, producers *Producers, restored map[int][]byte) error {
	partitions, known, err := w.look(ctx)
	if err != nil {
		return err
	}
	if known != nil {
		if err := known.register(ctx, w.clock, w.cfg); err != nil {
			return err
		}
		w.enc.codec = known
	}
	w.producers = producers
	if err := w.readLimits(ctx); err != nil {
		return err
	}
	w.out = newOutbox(w.cfg, partitions, w.env.Wake, w.lost)
	if w.cfg.guarantee != exactlyOnce {
		if w.most > 0 {
			producers = nil // it holds for rows of all who share one
		}
		client, giveBack, err := producers.open(w.env, func() (*lane, error) { return w.client("") })
		if err != nil {
			return err
		}
		w.open, w.giveBack, w.under, w.out.most = &producer{client: client}, giveBack, client, w.most
		return nil
	}
	if err := w.protocols.negotiate(ctx, w.clock, w.cfg); err != nil {
		return err
	}
	if err := w.claimIDs(ctx, len(restored) > 0); err != nil {
		return err
	}
	w.forget = w.idsLive(ctx)
	w.fence = w.lingering(ctx, math.MaxInt)
	return w.plan(ctx, restored)
}

// plan works out the pool and the ids to fence: those of this subtask and, where
// there were more subtasks once, those of every former one whose index falls to
// this one.
func (w *writer) plan(ctx context.Context, restored map[int][]byte) error {
	for _, former := range slices.Sorted(mapKeys(restored)) {
		if former%w.env.Parallelism != w.env.Index || len(restored[former]) == 0 {
			continue
		}
		var st writerState
		if err := json.Unmarshal(restored[former], &st); err != nil || st.IDs < 0 || st.IDs > math.MaxInt16 {
			return fmt.Errorf("kafka sink: restored state of subtask %d is damaged: %q", former, restored[former])
		}
		var ids []string
		for k := range st.IDs {
			ids = append(ids, transactionalID(st.Prefix, former, st.First+k))
		}
		if st.Prefix != w.cfg.prefix && len(ids) > 0 {
			ids = w.blocking(ctx, ids)
		}
		w.fence = append(w.fence, ids...)
		if former == w.env.Index && st.Prefix == w.cfg.prefix {
			w.ids = max(w.ids, st.IDs)
		}
	}
	first := firstID(w.env.Attempt)
	for k := range w.ids { // another cluster may have counted its attempts as this one does
		w.fence = append(w.fence, transactionalID(w.cfg.prefix, w.env.Index, first+k))
	}
	for k := range w.ids {
		w.free = append(w.free, &producer{k: k, id: transactionalID(w.cfg.prefix, w.env.Index, first+k)})
	}
	return nil
}

func mapKeys(m map[int][]byte) func(func(int) bool) {
	return func(yield func(int) bool) {
		for k := range m {
			if !yield(k) {
				return
			}
		}
	}
}

// partitions returns the partition count of the topic.
func (w *writer) partitions(ctx context.Context) (n int, err error) {
	servers := w.cfg.props["bootstrap.servers"]
	err = until(ctx, w.clock, w.cfg.startup, func(ctx context.Context) (bool, error) {
		req := kmsg.NewPtrMetadataRequest()
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(w.cfg.topic)
		req.Topics = append(req.Topics, t)
		resp, err := req.RequestWith(ctx, w.raw)
		if err != nil {
			return true, errUnreachable(w.cfg.connection, w.cfg.props, w.cfg.startup, err)
		}
		for _, b := range resp.Brokers {
			w.node = b.NodeID
		}
		err = errMissing([]string{w.cfg.topic}, servers)
		for _, t := range resp.Topics {
			if e := kerr.ErrorForCode(t.ErrorCode); e == nil {
				n, w.made, err = len(t.Partitions), t.TopicID, nil
			} else if !errors.Is(e, kerr.UnknownTopicOrPartition) {
				err = fmt.Errorf("kafka sink: topic %q on %s: %w", w.cfg.topic, servers, e)
			}
		}
		return true, err
	})
	return n, err
}

// client makes a producing client; id is its transactional id or "".
func (w *writer) client(id string) (*lane, error) {
	opts, err := clientOptions(sinkSide, w.cfg.props, w.env)
	if err != nil {
		return nil, err
	}
	version := w.protocols.offered()
	opts = append(opts, kgo.MaxVersions(version.versions()))
	ctx := w.ctx
	if id == "" {
		ctx = context.Background() // the client fails a whole batch for one cancelled record, and others have rows in it
	}
	client, err := newLane(ctx, newClientLog(w.env.Log, clock.Wall()), w.enc.maxBytes, append(opts, w.cfg.produceOptions(id, w.enc.partition != nil, w.enc.maxBytes)...))
	if err != nil {
		return nil, fmt.Errorf("kafka sink: %w", err)
	}
	client.protocol = version
	return client, nil
}

func (c *sinkConfig) produceOptions(id string, manual bool, maxBatch int) []kgo.Opt {
	p := c.props
	num := func(name string, other int) int { return number(def(p[name], strconv.Itoa(other))) }
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(c.topic),
		kgo.MaxBufferedRecords(math.MaxInt32), // the outbox bounds it, in bytes
		kgo.ProducerLinger(time.Duration(num("linger.ms", 0)) * time.Millisecond),
		kgo.ProducerBatchMaxBytes(int32(maxBatch)),
		kgo.BrokerMaxWriteBytes(int32(max(100<<20, maxBatch+1<<20))),
	}
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	opts = append(opts, kgo.ProducerBatchCompression(codecs[def(p["compression.type"], "none")]))
	switch {
	case manual:
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	case c.partitioner == "round_robin":
		opts = append(opts, kgo.RecordPartitioner(home{kgo.RoundRobinPartitioner()}))
	default:
		opts = append(opts, kgo.RecordPartitioner(home{kgo.StickyKeyPartitioner(nil)}))
	}
	if v := p["retries"]; v != "" {
		opts = append(opts, kgo.RecordRetries(number(v)))
	}
	if v := p["delivery.timeout.ms"]; v != "" {
		opts = append(opts, kgo.RecordDeliveryTimeout(millis(v)))
	}
	if id != "" {
		return append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(c.txnTimeout))
	}
	inFlight := num("max.in.flight.requests.per.connection", 0)
	acks := p["acks"]
	if acks == "" && c.guarantee == noGuarantee {
		acks = "1"
	}
	if acks == "1" || acks == "0" || p["enable.idempotence"] == "false" {
		opts = append(opts, kgo.DisableIdempotentWrite())
	}
	switch acks {
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()))
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()))
	}
	if inFlight > 0 {
		opts = append(opts, kgo.MaxProduceRequestsInflightPerBroker(inFlight))
	}
	return opts
}
