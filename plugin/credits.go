package plugin

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// countsCredits reports whether a counter is that of a client's prepaid credits.
func countsCredits(c *inspect.Counter) bool { return strings.HasSuffix(c.Limit, request.CreditsSuffix) }

// describeCredits says how many credits a counter has.
func describeCredits(c *inspect.Counter) string {
	var bought int64
	if c.Rate != nil {
		bought = c.Rate.Requests
	}
	text := fmt.Sprintf("%d bought, %d spent, %d held, %d left", bought, c.Balance.Used, c.Balance.Held, c.Balance.Left)
	if c.Pack != "" {
		text += fmt.Sprintf(", in the pack %q", c.Pack)
	}
	return text
}

// confirmRefill asks before a command makes spent credits usable again. Effect says what would happen. It returns an error
// unless the user answers yes.
func (o *Options) confirmRefill(effect string) error {
	if !o.InTerminal || o.Err == nil {
		return fmt.Errorf("%s: add --refill-credits to do that; nothing has changed", effect)
	}
	fmt.Fprintf(o.Err, "Warning: %s. Type yes to go on: ", effect)
	answer, _ := bufio.NewReader(o.In).ReadString('\n') // the end of the input is no yes
	if !strings.EqualFold(strings.TrimSpace(answer), "yes") {
		return fmt.Errorf("the answer was %.20q instead of yes, so nothing has changed", strings.TrimSpace(answer))
	}
	return nil
}
