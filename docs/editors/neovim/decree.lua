local servers = {}

local function installed(path)
  local parent = vim.fn.fnamemodify(path, ':h')
  local script = parent .. '/node_modules/decree/dist/client/main.js'
  if vim.fn.filereadable(script) == 1 then return { 'node', vim.fn.resolve(script), 'lsp' } end
  return parent == path and { 'decree-client', 'lsp' } or installed(parent)
end

vim.api.nvim_create_autocmd({ 'BufRead', 'BufNewFile' }, {
  pattern = '*.decree',
  callback = function()
    vim.bo.filetype = 'decree'
    local cmd = installed(vim.fn.expand('%:p'))
    local key = table.concat(cmd, ' ')
    local server = servers[key] and vim.lsp.get_client_by_id(servers[key])
    if not server or server.is_stopped(server) then
      local start = vim.lsp.start or vim.lsp.start_client
      servers[key] = start({ name = 'decree', cmd = cmd }, { reuse_client = function() return false end })
    end
    if servers[key] then vim.lsp.buf_attach_client(0, servers[key]) end
  end,
})
