package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// They make this test binary a broker, this one or that of earlier releases:
// ADDRESS,FOLDER.
const childEnv, earlierEnv = "WEIR_TEST_BROKER", "WEIR_TEST_EARLIER_BROKER"

func TestMain(m *testing.M) {
	if addr, dir, ok := strings.Cut(os.Getenv(earlierEnv), ","); ok {
		earlier(addr, dir)
	}
	if addr, dir, ok := strings.Cut(os.Getenv(childEnv), ","); ok {
		if _, err := Start(Options{Listen: addr, Dir: dir}); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		select {}
	}
	os.Exit(m.Run())
}

// A server is a broker in a process of its own that can be killed: this one, or a
// real Kafka.
type server struct {
	t    *testing.T
	addr string
	dir  string
	proc *exec.Cmd
	real string // deploy/real/kafka.sh

	earlier bool // start what earlier releases embedded
}

// ours starts this broker as a process.
func ours(t *testing.T) *server {
	t.Helper()
	s := &server{t: t, addr: rig.FreeAddress(t), dir: t.TempDir()}
	t.Cleanup(s.kill)
	s.start()
	return s
}

func (s *server) start() {
	s.t.Helper()
	if s.real != "" {
		s.script("start")
		return
	}
	s.proc = exec.Command(os.Args[0])
	env := childEnv
	if s.earlier {
		env = earlierEnv
	}
	s.proc.Env = append(os.Environ(), env+"="+s.addr+","+s.dir)
	s.proc.Stderr = os.Stderr
	s.proc.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.proc.Start(); err != nil {
		s.t.Fatal(err)
	}
}

// ready waits until the broker takes connections.
func (s *server) ready() {
	s.t.Helper()
	testenv.Within(s.t, testenv.Patience, "the broker", func() error {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

func (s *server) script(verb string) {
	s.t.Helper()
	_, port, _ := strings.Cut(s.addr, ":")
	if out, err := exec.Command(s.real, verb, port).CombinedOutput(); err != nil {
		s.t.Fatalf("%s %s: %v: %s", s.real, verb, err, out)
	}
}

// kill is SIGKILL.
func (s *server) kill() {
	if s.real != "" {
		s.script("kill9")
		return
	}
	_ = s.proc.Process.Kill()
	_ = s.proc.Wait() // it was killed
}

// A sender is a producer made of raw requests, so that a test decides what is sent
// twice, out of turn or not at all.
type sender struct {
	t      *testing.T
	new    *kgo.Client // speaks transaction.version 2
	old    *kgo.Client // Produce 11, EndTxn 4
	topic  string
	id     string
	pid    int64
	epoch  int16
	seq    [2]int32 // by partition
	latest []byte
	named  bool // values begin with the id

	member     string // of the group named like the id
	generation int32

	// A real broker answers EndTxn before it has written the markers. Killed just then,
	// Kafka 4.4.0 now and then leaves the transaction open for good.
	real bool
}

// limited makes a client whose requests go up to some versions.
func limited(t *testing.T, addr string, produce, end, offsets int16) *kgo.Client {
	v := kversion.Stable()
	v.SetMaxKeyVersion(int16(kmsg.Produce), produce)
	v.SetMaxKeyVersion(int16(kmsg.EndTxn), end)
	v.SetMaxKeyVersion(int16(kmsg.TxnOffsetCommit), offsets)
	v.SetMaxKeyVersion(int16(kmsg.AddPartitionsToTxn), 3)
	v.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 7)
	v.SetMaxKeyVersion(int16(kmsg.OffsetCommit), 9)
	return client(t, addr, kgo.MaxVersions(v))
}

func name(code int16) string {
	var k *kerr.Error
	if errors.As(kerr.ErrorForCode(code), &k) {
		return k.Message
	}
	return "NONE"
}

// ask repeats a request until the broker is there and says something final.
func ask[R kmsg.Response](t *testing.T, cl *kgo.Client, req kmsg.Request, read func(R) int16) (R, string) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		resp, err := cl.SeedBrokers()[0].Request(ctx, req)
		cancel()
		if err == nil {
			got := resp.(R)
			if c := read(got); !kerr.IsRetriable(kerr.ErrorForCode(c)) && c != kerr.ConcurrentTransactions.Code {
				return got, name(c)
			}
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: no answer for two minutes: %v, %v", kmsg.NameForKey(req.Key()), resp, err)
		}
		cl.ForceMetadataRefresh()
		pause(t, 20*time.Millisecond)
	}
}

func pause(t *testing.T, d time.Duration) {
	select {
	case <-time.After(d):
	case <-t.Context().Done():
	}
}

func (s *sender) init(own bool) string {
	req := kmsg.NewPtrInitProducerIDRequest()
	if req.TransactionTimeoutMillis = 600_000; s.id != "" {
		req.TransactionalID = &s.id
	}
	if strings.HasSuffix(s.id, "-hurry") {
		req.TransactionTimeoutMillis = 1000
	}
	if own {
		req.ProducerID, req.ProducerEpoch = s.pid, s.epoch
	}
	resp, word := ask(s.t, s.new, req, func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	if word == "NONE" {
		s.pid, s.epoch, s.seq = resp.ProducerID, resp.ProducerEpoch, [2]int32{}
	}
	return word
}

// batch makes n records, the next of the producer for a partition.
func (s *sender) batch(p int32, n int) []byte {
	now := time.Now().UnixMilli()
	head := kmsg.RecordBatch{
		Magic: 2, LastOffsetDelta: int32(n - 1), FirstTimestamp: now, MaxTimestamp: now, PartitionLeaderEpoch: -1,
		ProducerID: s.pid, ProducerEpoch: s.epoch, FirstSequence: s.seq[p], NumRecords: int32(n),
	}
	if s.id != "" {
		head.Attributes = 0x10
	}
	for i := range n {
		rec := kmsg.Record{OffsetDelta: int32(i), Value: fmt.Appendf(nil, "%d/%d/%d", p, s.epoch, s.seq[p]+int32(i))}
		if s.named {
			rec.Value = append([]byte(s.id+"|"), rec.Value...)
		}
		rec.Length = int32(len(rec.AppendTo(nil)) - 1)
		head.Records = rec.AppendTo(head.Records)
	}
	b := head.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func (s *sender) produce(cl *kgo.Client, p int32, batch []byte) string {
	req := kmsg.NewPtrProduceRequest()
	if req.Acks, req.TimeoutMillis = -1, 10_000; s.id != "" {
		req.TransactionID = &s.id
	}
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = s.topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Partition, rp.Records = p, slices.Clone(batch)
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	_, word := ask(s.t, cl, req, func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return word
}

func (s *sender) send(p int32, n int) string {
	s.latest = s.batch(p, n)
	word := s.produce(s.new, p, s.latest)
	if word == "NONE" {
		s.seq[p] += int32(n)
	}
	return word
}

func (s *sender) end(cl *kgo.Client, commit bool) (word string, next int16) {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = s.id, s.pid, s.epoch, commit
	resp, word := ask(s.t, cl, req, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	if s.real && word == "NONE" {
		s.ended()
	}
	return word, resp.ProducerEpoch
}

func (s *sender) commit() string { w, _ := s.end(s.new, true); return w }
func (s *sender) abort() string  { w, _ := s.end(s.new, false); return w }

// as lets another handle speak for a moment.
func (s *sender) as(pid int64, epoch int16, do func() string) string {
	old, oldEpoch := s.pid, s.epoch
	defer func() { s.pid, s.epoch = old, oldEpoch }()
	s.pid, s.epoch = pid, epoch
	return do()
}

func (s *sender) add(p int32) string {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = s.id, s.pid, s.epoch
	req.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.topic, Partitions: []int32{p}}}
	_, word := ask(s.t, s.old, req, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return word
}

// stage puts an offset of the group named like the id into the transaction.
func (s *sender) stage(offset int64) string {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch, req.Generation = s.id, s.id, s.pid, s.epoch, -1
	rp := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	rp.Offset = offset
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: s.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{rp}}}
	_, word := ask(s.t, s.new, req, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return word
}

func (s *sender) staged() string {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = s.id, true
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}
	resp, _ := ask(s.t, s.new, req, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		return r.Topics[0].Partitions[0].ErrorCode
	})
	return fmt.Sprint("offset ", resp.Topics[0].Partitions[0].Offset)
}

// join makes the sender the only member of the group named like its id, and its leader.
func (s *sender) join() string {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis, req.ProtocolType = s.id, 1_200_000, 1_200_000, "test"
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte("m")}}
	resp, word := ask(s.t, s.new, req, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	if word == "MEMBER_ID_REQUIRED" {
		req.MemberID = resp.MemberID
		resp, word = ask(s.t, s.new, req, func(r *kmsg.JoinGroupResponse) int16 { return r.ErrorCode })
	}
	if word != "NONE" {
		return word
	}
	s.member, s.generation = resp.MemberID, resp.Generation
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation, sync.ProtocolType, sync.Protocol = s.id, s.member, s.generation, &req.ProtocolType, &req.Protocols[0].Name
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: s.member, MemberAssignment: []byte("a")}}
	_, word = ask(s.t, s.new, sync, func(r *kmsg.SyncGroupResponse) int16 { return r.ErrorCode })
	return word
}

func (s *sender) heartbeat() string {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.MemberID, req.Generation = s.id, s.member, s.generation
	_, word := ask(s.t, s.new, req, func(r *kmsg.HeartbeatResponse) int16 { return r.ErrorCode })
	return word
}

// store commits an offset as the member.
func (s *sender) store(offset int64) string {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = s.id, s.member, s.generation
	rp := kmsg.NewOffsetCommitRequestTopicPartition()
	rp.Offset = offset
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: s.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{rp}}}
	_, word := ask(s.t, s.new, req, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return word
}

// ended waits until no transaction is open in the topic.
func (s *sender) ended() string {
	adm := kadm.NewClient(s.new)
	deadline := time.Now().Add(2 * time.Minute)
	for {
		open := 0
		ends, err1 := adm.ListEndOffsets(s.t.Context(), s.topic)
		stable, err2 := adm.ListCommittedOffsets(s.t.Context(), s.topic)
		ends.Each(func(o kadm.ListedOffset) {
			if c, ok := stable.Lookup(s.topic, o.Partition); !ok || o.Err != nil || c.Offset != o.Offset {
				open++
			}
		})
		if err1 == nil && err2 == nil && open == 0 && len(ends[s.topic]) == 2 {
			return "ended"
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("a transaction stays open: %v %v, %v %v", ends, stable, err1, err2)
		}
		pause(s.t, 50*time.Millisecond)
	}
}

// A play is one row of the table: what a client does, step by step, what it is told,
// and how many records are there for readers of committed ones in the end.
type play struct {
	name  string
	steps []func(*sender) string
	want  string
}

func plays() []play {
	commit, abort := (*sender).commit, (*sender).abort
	ended, staged := (*sender).ended, (*sender).staged
	ten := func(s *sender) string { return s.send(0, 10) }
	own := func(s *sender) string { return s.init(true) }
	successor := func(s *sender) string { // the handle of the one before stays in use
		next := *s
		return next.init(false)
	}
	repeat := func(s *sender) string { return s.produce(s.new, 0, s.latest) }
	raised := func(by int16, do func(*sender) string) func(*sender) string {
		return func(s *sender) string { return s.as(s.pid, s.epoch+by, func() string { return do(s) }) }
	}
	next := func(do func(*sender) string) func(*sender) string { // the handle after a commit
		return func(s *sender) string { s.epoch, s.seq = s.epoch+1, [2]int32{}; return do(s) }
	}
	return []play{
		{"commit, again and again", []func(*sender) string{ten, commit, commit, commit, abort}, "NONE NONE NONE NONE INVALID_TXN_STATE: 10"},
		{"abort", []func(*sender) string{ten, abort, abort, commit}, "NONE NONE NONE INVALID_TXN_STATE: 0"},
		{"two partitions", []func(*sender) string{ten, func(s *sender) string { return s.send(1, 5) }, commit}, "NONE NONE NONE: 15"},
		{"a successor takes over", []func(*sender) string{ten, successor, commit}, "NONE NONE PRODUCER_FENCED: 0"},
		{"a successor after the commit", []func(*sender) string{ten, commit, successor, commit}, "NONE NONE NONE PRODUCER_FENCED: 10"},
		{"the time-out", []func(*sender) string{ten, ended, commit}, "NONE ended INVALID_TXN_STATE: 0"},
		{"late repeat beside a newer transaction", []func(*sender) string{ten, commit, next(ten), raised(-1, commit), commit}, "NONE NONE NONE PRODUCER_FENCED NONE: 20"},
		{"other ids", []func(*sender) string{ten, func(s *sender) string {
			other := *s
			other.id += "-other"
			return other.commit()
		}, func(s *sender) string { return s.as(s.pid+1, s.epoch, s.commit) }, commit}, "NONE INVALID_PRODUCER_ID_MAPPING INVALID_PRODUCER_ID_MAPPING NONE: 10"},
		{"wrong epochs", []func(*sender) string{ten, raised(1, commit), raised(5, commit), commit}, "NONE PRODUCER_FENCED PRODUCER_FENCED NONE: 10"},
		{"nothing was produced", []func(*sender) string{commit, abort}, "INVALID_TXN_STATE NONE: 0"},
		{"commit in the old way, then in the new", []func(*sender) string{ten, func(s *sender) string { w, _ := s.end(s.old, true); return w }, commit}, "NONE NONE INVALID_TXN_STATE: 10"},
		{"a batch sent twice", []func(*sender) string{ten, repeat, repeat, commit, ended, repeat}, "NONE NONE NONE NONE ended INVALID_PRODUCER_EPOCH: 10"},
		{"a batch left out", []func(*sender) string{ten, func(s *sender) string {
			s.seq[0] += 3
			defer func() { s.seq[0] -= 3 }()
			return s.send(0, 1)
		}, ten, commit}, "NONE OUT_OF_ORDER_SEQUENCE_NUMBER NONE NONE: 20"},
		{"the old way needs partitions announced", []func(*sender) string{func(s *sender) string { return s.produce(s.old, 0, s.batch(0, 4)) },
			func(s *sender) string { return s.add(0) }, func(s *sender) string { return s.produce(s.old, 0, s.batch(0, 4)) }, func(s *sender) string { w, _ := s.end(s.old, true); return w }},
			"TRANSACTION_ABORTABLE NONE NONE NONE: 4"},
		{"announced and not written", []func(*sender) string{func(s *sender) string { return s.add(0) }, commit}, "NONE NONE: 0"},
		{"offsets are committed with the records", []func(*sender) string{ten, func(s *sender) string { return s.stage(7) }, commit, staged}, "NONE NONE NONE offset 7: 10"},
		{"offsets are aborted with the records", []func(*sender) string{ten, func(s *sender) string { return s.stage(7) }, abort, staged}, "NONE NONE NONE offset -1: 0"},
		{"a group goes on", []func(*sender) string{(*sender).join, (*sender).heartbeat, func(s *sender) string { return s.store(4) }, staged}, "NONE NONE NONE offset 4: 0"},
		{"its own new epoch while a transaction is open", []func(*sender) string{ten, own, ten, commit}, "NONE NONE NONE NONE: 10"},
		{"a wrong epoch asks for a new one while a transaction is open", []func(*sender) string{ten, raised(3, own), commit}, "NONE PRODUCER_FENCED INVALID_TXN_STATE: 0"},
		{"its own new epoch after a commit", []func(*sender) string{ten, commit, next(own), ten, commit}, "NONE NONE NONE NONE NONE: 20"},
		{"no transactions: a batch sent twice", []func(*sender) string{ten, repeat, ten, repeat}, "NONE NONE NONE NONE: 20"},
	}
}

// Every row gets the expected answers, though the broker is killed between any two steps.
func TestAnswersOverKills(t *testing.T) { playAll(t, ours(t)) }

// A real Kafka gives the same answers.
func TestAnswersOverKillsOfKafka(t *testing.T) {
	testenv.Part(t, "kafka")
	s := &server{t: t, addr: testenv.Server(t, "kafka", "WEIR_KAFKA"), real: "../deploy/real/kafka.sh"}
	s.start()
	playAll(t, s)
}

func playAll(t *testing.T, srv *server) {
	rows := plays()
	run := fmt.Sprintf("%s-%d", filepath.Base(t.TempDir()), time.Now().UnixNano())
	current := limited(t, srv.addr, 12, 5, 5)
	old := limited(t, srv.addr, 11, 4, 4)
	senders, said := make([]*sender, len(rows)), make([][]string, len(rows))
	each := func(do func(i int)) {
		var wg sync.WaitGroup
		for i := range rows {
			wg.Go(func() { do(i) })
		}
		wg.Wait()
	}
	longest := 0
	each(func(i int) {
		s := &sender{t: t, new: current, old: old, topic: fmt.Sprintf("answers-%s-%d", run, i), id: fmt.Sprintf("tx-%s-%d", run, i), real: srv.real != ""}
		if rows[i].name == "the time-out" {
			s.id += "-hurry"
		}
		if strings.HasPrefix(rows[i].name, "no transactions") {
			s.id = ""
		}
		senders[i] = s
		create(t, current, s.topic, 2)
		for kind := range int8(2) { // a real broker makes the coordinator's topic when it is first asked for one
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.CoordinatorType, req.CoordinatorKeys = kind, []string{"x"}
			ask(t, current, req, func(r *kmsg.FindCoordinatorResponse) int16 { return r.Coordinators[0].ErrorCode })
		}
		if w := s.init(false); w != "NONE" {
			t.Errorf("%s: InitProducerID: %s", rows[i].name, w)
		}
	})
	for _, r := range rows {
		longest = max(longest, len(r.steps))
	}
	for step := range longest {
		srv.kill()
		srv.start()
		each(func(i int) {
			if step < len(rows[i].steps) {
				said[i] = append(said[i], rows[i].steps[step](senders[i]))
			}
		})
	}
	srv.kill()
	srv.start()
	each(func(i int) {
		senders[i].ended()
		got := fmt.Sprintf("%s: %d", strings.Join(said[i], " "), len(readAll(t, srv.addr, senders[i].topic, true)))
		if got != rows[i].want {
			t.Errorf("%s:\n got %s\nwant %s", rows[i].name, got, rows[i].want)
		}
	})
}

func create(t *testing.T, cl *kgo.Client, topic string, partitions int32) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for {
		_, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, nil, topic)
		if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		pause(t, 20*time.Millisecond)
	}
}
