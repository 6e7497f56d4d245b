-- HAProxy 2.6 or newer asks Sluice with this file and haproxy.cfg, which loads it.
--
-- `http-request lua.sluice DOMAIN` asks the servers of `listen sluice` and forwards their answer
-- to the client if they deny. It sets these variables:
--   txn.sluice             the status: 200, or another one if no enforcer decided
--   txn.ratelimit          RateLimit, for the answer of the application
--   txn.ratelimit_policy   RateLimit-Policy

local address = "abns@sluice"  -- where `listen sluice` listens
local patience = 600           -- seconds; longer than all tries of `listen sluice`, whose timeouts apply
local tries = 4                -- a reload can close a new connection to `listen sluice`

-- These fields belong to one connection, or to the request's body, which stays here.
local hop = {"connection", "content-length", "expect", "keep-alive", "te", "transfer-encoding", "upgrade"}

-- describe returns the client's fields and those that describe its request.
local function describe(txn)
  local headers = {}
  for name, values in pairs(txn.http:req_get_headers()) do
    headers[name] = {}
    for i = 0, #values do table.insert(headers[name], values[i]) end
  end
  for _, name in ipairs(hop) do headers[name] = nil end
  headers["host"]               = headers["host"] or {"sluice"}
  headers["x-forwarded-method"] = {txn.f:method()}
  headers["x-forwarded-host"]   = {txn.f:req_hdr("host")}
  headers["x-forwarded-uri"]    = {txn.f:pathq()}
  headers["x-forwarded-for"]    = {txn.f:src()}
  return headers
end

-- encode returns the text of a call. HAProxy has already rejected fields with line breaks.
local function encode(domain, headers)
  local lines = {"GET /v1/auth/" .. domain .. "?headers=x-forwarded&hops=1 HTTP/1.1"}
  for name, values in pairs(headers) do
    for _, value in ipairs(values) do lines[#lines + 1] = name .. ": " .. value end
  end
  return table.concat(lines, "\r\n") .. "\r\n\r\n"
end

local function read_body(socket, headers)
  if not headers["transfer-encoding"] then
    local length = tonumber(headers["content-length"] or 0)
    return length > 0 and socket:receive(length) or ""
  end
  local body = ""
  while true do
    local length = tonumber(socket:receive("*l") or "", 16) or 0
    if length == 0 then return body end
    body = body .. (socket:receive(length) or "")
    socket:receive("*l")
  end
end

-- read_answer returns the status, the first value of each field, and the body. It returns nil if there is no answer.
local function read_answer(socket)
  local status = (socket:receive("*l") or ""):match("^HTTP/1%.%d (%d+)")
  if not status then return nil end
  local headers = {}
  while true do
    local name, value = (socket:receive("*l") or ""):match("^([^:]+): *(.*)")
    if not name then break end
    name = name:lower()
    headers[name] = headers[name] or value
  end
  return {status = tonumber(status), headers = headers, body = read_body(socket, headers)}
end

-- When a client leaves, `option abortonclose` interrupts the script. If a script has opened more sockets than it has closed,
-- HAProxy then collects all garbage. That closes the socket, and takes a waiting request out of the queue. But thousands of
-- collections in a row stall HAProxy. So under load each script closes a decoy first, and one task collects for all of them.
local large_heap = 1024                          -- KiB; a collection then takes a millisecond or more
local decoys = {}                                -- lists of unused sockets, by the thread that may close them
local watched = setmetatable({}, {__mode = "k"}) -- the sockets that rely on the task

local function take_decoy(thread)
  local decoy = table.remove(decoys[thread] or {})
  if decoy then return decoy end
  local batch = {}  -- newer versions count a socket when it is made, so each batch costs one collection
  for i = 1, 100 do batch[i] = core.tcp() end
  decoys[thread] = batch
  return core.tcp()
end

core.register_task(function()
  while true do
    core.msleep(200)
    if next(watched) or next(decoys) then
      decoys = {}
      collectgarbage()
    end
  end
end)

-- new_socket returns a socket, and the function that closes it.
local function new_socket(txn)
  local socket = core.tcp()
  if not txn:get_var("txn.sluice_waits") or collectgarbage("count") < large_heap then return socket, socket.close end
  take_decoy(txn.f:thread()):close()
  watched[socket] = true
  return socket, getmetatable(socket).__gc  -- socket.close would count a second time
end

-- ask returns the answer of `listen sluice`, or nil. A call with core.httpclient would stay in the queue without its client.
local function ask(txn, call)
  for _ = 1, tries do
    local socket, close = new_socket(txn)
    local answer
    if socket:connect(address) then
      socket:settimeout(patience)
      socket:send(call)
      answer = read_answer(socket)
    end
    close(socket)
    if answer then return answer end
  end
end

-- decide is like ask, but makes a last attempt with a long timeout if no enforcer has decided. Otherwise a flood could pass
-- by slowing the enforcers down.
local function decide(txn, domain)
  local headers = describe(txn)
  headers["sluice-last-attempt"] = nil  -- a client must not set it
  local answer = ask(txn, encode(domain, headers))
  if not answer or answer.status < 500 then return answer end
  headers["sluice-last-attempt"] = {"1"}
  return ask(txn, encode(domain, headers))
end

core.register_action("sluice", {"http-req"}, function(txn, domain)
  local answer = decide(txn, domain)
  -- `listen sluice` answers even if all enforcers are down. So the request itself may be at fault, and must not fail open.
  if not answer then return txn:done(txn:reply{status = 503}) end

  local status = answer.status
  for _, name in ipairs{"ratelimit", "ratelimit-policy"} do
    local value = answer.headers[name]
    if value then txn:set_var("txn." .. name:gsub("-", "_"), value) end
  end
  -- A denial leaves txn.sluice unset until its reply is ready, so haproxy.cfg denies it even if the script is interrupted.
  if status < 400 or status > 499 then return txn:set_var("txn.sluice", status) end

  local reply = txn:reply{status = status, body = answer.body}  -- 429, or 400 for an invalid path
  for _, name in ipairs(hop) do answer.headers[name] = nil end
  for name, value in pairs(answer.headers) do reply:add_header(name, value) end
  txn:set_var("txn.sluice", status)
  txn:done(reply)
end, 1)
