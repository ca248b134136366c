package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weirstream/weir/internal/clock"
)

// A leader that only a standby still hears does not take itself for one.
func TestStandbyVerifiesNothing(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	standby := openVoter(t, t.TempDir(), "127.0.0.1:0", all[0].Self().Cluster)
	defer standby.close(t)
	admit(t, all, standby)
	at := asLeader(t, all, "a verified leader", voter.Verify)
	leader := all[at]
	defer leader.close(t)
	all[(at+1)%3].close(t)
	all[(at+2)%3].close(t)
	for range 10 { // a connection that is closing may answer once more
		if leader.Verify() != nil {
			return
		}
	}
	t.Error("it leads without the other voters")
}

// An answer counts by when its request was sent, not by when it comes.
func TestLateAnswerVerifiesNothing(t *testing.T) {
	h, all := ackTracker{acked: map[raft.ServerID]uint64{}}, []raft.Server{{ID: "a"}, {ID: "b"}, {ID: "c"}}
	before, asked, after := h.nextSeq(), h.nextSeq(), h.nextSeq()
	if h.recordAck("b", before); h.majorityAckedSince(all, "a", asked) {
		t.Error("the answer to an earlier heartbeat counts")
	}
	h.recordAck("c", after)
	if h.recordAck("c", before); !h.majorityAckedSince(all, "a", asked) {
		t.Error("two of three are not enough")
	}
}

// A leader with nothing to decide sends heartbeats and little else. A slow machine only makes them fewer.
func TestIdleLeaderSaysLittle(t *testing.T) {
	all := openThree(t, func(s logStore) logStore { return s })
	for _, v := range all {
		defer v.close(t)
	}
	c := clock.Wall()
	began, before := c.Monotonic(), all[0].acks.nextSeq()
	if err := clock.Sleep(t.Context(), c, time.Second); err != nil {
		t.Fatal(err)
	}
	sent, took := all[0].acks.nextSeq()-before, c.Monotonic()-began
	if most := 2 * uint64(took/(electionAfter/10)+took/(50*time.Millisecond)+5); sent > most {
		t.Errorf("%d requests to two followers in %v, want %d at most", sent, took, most)
	}
}
