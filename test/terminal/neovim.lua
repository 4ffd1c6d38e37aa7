-- Edits the open module through Neovim's LSP client, and prints what the editor saw as JSON. Columns count bytes.
local function problems(count)
  assert(vim.wait(30000, function() return #vim.diagnostic.get(0) == count end), vim.inspect(vim.diagnostic.get(0)))
  return vim.tbl_map(function(found)
    return vim.fn.getline(found.lnum + 1):sub(found.col + 1, found.end_col)
  end, vim.diagnostic.get(0))
end

local function ask(method, pattern, more)
  assert(vim.fn.search(pattern) > 0, pattern)
  local params = vim.tbl_extend('error', vim.lsp.util.make_position_params(0, 'utf-16'), more or {})
  params.options = { tabSize = 2, insertSpaces = true }
  local _, response = next(assert(vim.lsp.buf_request_sync(0, 'textDocument/' .. method, params, 30000)))
  return assert(response.result, vim.inspect(response))
end

local function apply(edits)
  vim.lsp.util.apply_text_edits(edits, vim.api.nvim_get_current_buf(), 'utf-16')
end

local ok, seen = pcall(function()
  local seen = { opened = problems(1) }
  vim.fn.append('$', 'program unfinished() { x = ; }')
  seen.edited = problems(2)
  seen.hover = ask('hover', [[get \zsseat]]).contents.value
  seen.definition = ask('definition', [[get \zsseat]]).range.start
  apply({ ask('completion', [[?\.ce\zs]]).items[1].textEdit })
  vim.cmd('$delete')
  problems(0)
  seen.outline = vim.tbl_map(function(symbol) return symbol.name end, ask('documentSymbol', 'module'))
  seen.references = #ask('references', [[get \zsseat]], { context = { includeDeclaration = true } })
  seen.signature = ask('signatureHelp', [[get seat(\zsid]]).signatures[1].parameters
  vim.lsp.util.apply_workspace_edit(ask('rename', [[get \zsseat]], { newName = 'place' }), 'utf-16')
  apply(ask('formatting', 'module'))
  vim.cmd('silent write')
  return seen
end)
io.stdout:write(vim.fn.json_encode(seen))
vim.cmd(ok and 'quitall!' or 'cquit')
