package changes

import (
	"fmt"
	"slices"
)

// checkCredits reports a change that refills spent credits. Call it after the checks of the limit's identity and key, because
// a change that resets the quota also refills the credits.
func (r *report) checkCredits(old, next *limit) {
	if old.Credits == nil || next.Credits == nil {
		return
	}
	switch at := slices.IndexFunc(r.changes, func(c Change) bool { return c.Effect == reset }); {
	case at >= 0:
		r.changes[at].Cause += ", so its clients also get all their spent credits back"
	case old.Credits.Pack == "" && next.Credits.Pack != "":
		r.add(reset, "it gains credits.pack, so each client with a pack gets its spent credits back", "Leave the pack of existing customers empty.")
	case !sameExpression(old.Credits.Pack, next.Credits.Pack):
		r.add(reset, "credits.pack changes", fmt.Sprintf("A client gets its spent credits back if its pack gets another value. Keep pack: %q", old.Credits.Pack))
	}
}
