package accesslog

import "hash/maphash"

// comparedRequests is the number of requests at the beginning of two logs that must be equal for one to count as a copy.
// The first line would not do: two pods may begin with the same health check. The whole log would miss an earlier copy of
// a log that has grown since.
const comparedRequests = 100

// copies finds inputs that have the same requests, such as a log and its gzip file. Its zero value is ready.
type copies struct {
	hash     maphash.Hash      // of the first lines with a request in the current input
	requests int               // in hash
	names    map[uint64]string // of the earlier inputs, by their hash
}

func (c *copies) addRequest(line string) {
	if c.requests < comparedRequests {
		c.requests++
		_, _ = c.hash.WriteString(line) // it never fails
	}
}

// end ends the current input. It returns the name of an earlier one that begins with the same requests, or "".
func (c *copies) end(name string) (original string) {
	if c.requests == 0 {
		return ""
	}
	if c.names == nil {
		c.names = map[uint64]string{}
	}
	sum := c.hash.Sum64()
	original = c.names[sum]
	if original == "" {
		c.names[sum] = name
	}
	c.hash.Reset() // keeps the seed
	c.requests = 0
	return original
}
