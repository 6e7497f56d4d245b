package pool

import "slices"

// maxFormerPeers bounds FrameNumbers. It must be above the number of peers that leave while another one is cut off.
const maxFormerPeers = 4096

// FrameNumbers remembers the number of the last frame to each peer that has left the view. Such a peer may return
// without having forgotten this node, for example a guest after a network split. If the numbers began at 1 again, the
// peer would drop the frames as repeated or late. The zero value is ready.
type FrameNumbers struct{ former []formerPeer } // the oldest first

type formerPeer struct {
	address string
	last    uint32
}

// Keep notes the number of the last frame to a peer that leaves the view.
func (f *FrameNumbers) Keep(address string, last uint32) {
	if len(f.former) == maxFormerPeers {
		f.former = f.former[1:]
	}
	f.former = append(f.former, formerPeer{address, last})
}

// Resume returns the number of the last frame to a peer that enters the view, or 0.
func (f *FrameNumbers) Resume(address string) (last uint32) {
	if i := slices.IndexFunc(f.former, func(p formerPeer) bool { return p.address == address }); i >= 0 {
		last = f.former[i].last
		f.former = slices.Delete(f.former, i, i+1)
	}
	return last
}
