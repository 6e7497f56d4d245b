package inspector

import ()
