package minicluster

import (
	"bytes"
	"encoding/json"
	"path"
	"strings"
)

// seenJournal is the newest entry of a pipeline's journal.
type seenJournal struct {
	key   string
	keeps map[string]uint64 // the objects of its epochs, with their epoch; nil until one is deleted
}

// journaled sees an object being written.
func (c *checker) journaled(key string, content []byte) {
	if bytes.HasSuffix(content, []byte(`"body":"fence"}}`)) {
		return
	}
	pipeline, ok := strings.CutPrefix(path.Dir(key), "journal/pipelines/")
	if j := c.journals[pipeline]; ok && (j == nil || j.key < key) {
		c.journals[pipeline] = &seenJournal{key: key}
	}
}

// spared sees an object being deleted: a recovery from the journal must not need it.
func (c *checker) spared(key string) {
	if j := c.journals[strings.TrimPrefix(path.Dir(key), "journal/pipelines/")]; j != nil && j.key == key {
		c.s.violate("the newest entry %s of a journal is deleted", key)
	}
	pipeline, _, _ := strings.Cut(strings.TrimPrefix(key, "pipelines/"), "/")
	j := c.journals[pipeline]
	if j == nil {
		return
	}
	if j.keeps == nil {
		var stored struct {
			Entry struct {
				Body struct{ Pipeline struct{ Epochs []seenRef } }
			}
		}
		if err := json.Unmarshal(c.object(j.key), &stored); err != nil {
			c.s.violate("%s: %v", j.key, err)
		}
		j.keeps = map[string]uint64{}
		for _, ref := range stored.Entry.Body.Pipeline.Epochs {
			for _, object := range c.objectsOf(ref) {
				j.keeps[object] = ref.Epoch
			}
		}
	}
	if e := j.keeps[key]; e != 0 {
		c.s.violate("object %s is deleted, and the journal keeps epoch %d, which names it", key, e)
	}
}

// objectsOf returns the manifest that ref names and its files, or nothing if it is gone.
func (c *checker) objectsOf(ref seenRef) (keys []string) {
	m, err := c.decode(c.object(ref.Key))
	if err != nil {
		return nil
	}
	for _, p := range m.Parts {
		for _, f := range p.Files {
			keys = append(keys, f.Object)
		}
	}
	return append(keys, ref.Key)
}

// decode parses the text of a manifest once. The caller must not change the result.
func (c *checker) decode(text []byte) (*manifestBody, error) {
	if m := c.decoded[string(text)]; m != nil {
		return m, nil
	}
	m := new(manifestBody)
	if err := json.Unmarshal(text, m); err != nil {
		return m, err
	}
	if c.decoded == nil || len(c.decoded) >= 64 { // an observer of real processes sees any number of them
		c.decoded = map[string]*manifestBody{}
	}
	c.decoded[string(text)] = m
	return m, nil
}
