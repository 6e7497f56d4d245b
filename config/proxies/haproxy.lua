-- HAProxy asks Sluice with this file and haproxy.cfg, which loads it.
--
-- `http-request lua.sluice DOMAIN` asks the servers of `listen sluice` and forwards their answer
-- to the client if they deny. It sets these variables:
--   txn.sluice             the status: 200, or another one if no enforcer decided
--   txn.ratelimit          RateLimit, for the answer of the application
--   txn.ratelimit_policy   RateLimit-Policy

local address = "abns@sluice"  -- where `listen sluice` listens
local patience = 600000        -- milliseconds; longer than all tries of `listen sluice`, whose timeouts apply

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
  headers["x-forwarded-method"] = {txn.f:method()}
  headers["x-forwarded-host"]   = {txn.f:req_hdr("host")}
  headers["x-forwarded-uri"]    = {txn.f:pathq()}
  headers["x-forwarded-for"]    = {txn.f:src()}
  return headers
end

core.register_action("sluice", {"http-req"}, function(txn, domain)
  local answer = core.httpclient():get{
    url = "http://sluice/v1/auth/" .. domain .. "?headers=x-forwarded&hops=1",
    dst = address, headers = describe(txn), timeout = patience,
  }
  local status = answer.status or 0
  txn:set_var("txn.sluice", status)
  for _, name in ipairs{"ratelimit", "ratelimit-policy"} do
    local value = answer.headers and answer.headers[name]
    if value then txn:set_var("txn." .. name:gsub("-", "_"), value[0]) end
  end
  if status < 400 or status > 499 then return end

  local reply = txn:reply{status = status, body = answer.body}  -- 429, or 400 for an invalid path
  for name, values in pairs(answer.headers) do
    if name ~= "content-length" and name ~= "connection" then reply:add_header(name, values[0]) end
  end
  txn:done(reply)
end, 1)
