package driver

import "testing"

// A job that restores another job's savepoint aborts that job's transactions only if they are in its own topic.
func TestSinkRestoredUnderAnotherName(t *testing.T) {
	everyProtocol(t, func(t *testing.T, brokers []string, _ bool) {
		for _, sameTopic := range []bool{false, true} {
			topic, other, cl := unique("first"), unique("second"), client(t, brokers)
			makeTopic(t, cl, topic, 1)
			makeTopic(t, cl, other, 1)
			wd := newWorld()
			env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic), brokers)
			first := openWriter(t, env, nil)
			write(t, wd, first, people(0, 5)...)
			p := prepare(t, first, 1)

			to := map[bool]string{false: other, true: topic}[sameTopic]
			second := wd.env("snk", 0, 1, sink("topic", to, "transactional_id_prefix", other), brokers)
			openWriter(t, second, map[int][]byte{0: p.Writer})
			if _, err := openCommitter(t, env).Commit(t.Context(), 1, handles(0, 1, p)); (err != nil) != sameTopic {
				t.Errorf("with the same topic %v, the first job's commit returns %v", sameTopic, err)
			}
		}
	})
}
