package manual

import (
	"fmt"
	"path"
	"strings"
	"testing"
)

// Pages that are read from start to end have a limit of words. The reference has none, so that it can state every limit
// and difference. To make room, remove what is said twice. Do not shorten sentences.
const (
	maxIntroductionWords = 1000 // the README and the tutorial
	maxGuideWords        = 1500
)

func TestSize(t *testing.T) {
	report(t, tooLong(readTree(t).pages))
}

// tooLong counts words as wc -w does, so code blocks and the bars of tables count too.
func tooLong(pages []*page) (faults []string) {
	for _, p := range pages {
		var limit int
		switch {
		case p.path == "README.md" || p.path == "docs/tutorial.md":
			limit = maxIntroductionWords
		case path.Dir(p.path) == "docs/guides":
			limit = maxGuideWords
		default:
			continue
		}
		if n := len(strings.Fields(p.text)); n > limit {
			faults = append(faults, fmt.Sprintf("%s has %d words; the limit is %d", p.path, n, limit))
		}
	}
	return faults
}

func TestSizeFindsGrowth(t *testing.T) {
	pageOf := func(name string, words int) *page { return parsePage(name, strings.Repeat("word ", words)) }
	expectFaults(t, tooLong([]*page{
		pageOf("README.md", maxIntroductionWords+1),
		pageOf("docs/tutorial.md", maxIntroductionWords),
		pageOf("docs/guides/long.md", maxGuideWords+1),
		pageOf("docs/guides/short.md", maxGuideWords),
		pageOf("docs/reference/long.md", maxGuideWords+1),
	}), "README.md has 1001 words", "docs/guides/long.md has 1501 words")
}
